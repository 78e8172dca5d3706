"""Implements the commands for the data of claims: backups, restores, and deleted claims."""
