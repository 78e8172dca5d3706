"""Writes to terminals and logs, so that untrusted text cannot control them."""
