"""Adds `veil gitops`."""

AFTER = "convert"
COMMANDS = {"gitops": "follow Git repositories"}
