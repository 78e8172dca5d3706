"""Adds `veil usage`."""

AFTER = "top"
COMMANDS = {"usage": "add up the hours that you lent and borrowed"}
