"""Watches from within the service whether the chain can make a block, and how long the disk lasts."""
