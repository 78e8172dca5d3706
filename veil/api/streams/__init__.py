"""Serves requests that stay open: logs, commands, attached terminals and forwarded ports."""
