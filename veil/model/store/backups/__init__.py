"""Holds what home nodes agree on about backups, and the condition that a claim gets from it."""
