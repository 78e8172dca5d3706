"""Adds `veil backup` and `veil restore`."""

AFTER = "restart"
COMMANDS = {
    "backup": "list a claim's backups, or make one now",
    "restore": "replace a claim's data with a backup",
}
