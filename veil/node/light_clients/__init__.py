"""Serves the members' chain to small members, and on a small member reads it."""
