"""Deletes objects with their owners, and completes deletions that have waited."""
