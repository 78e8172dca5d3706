"""Backs up claims, and restores them: ``node`` decides when, and ``restic`` does the work on one directory."""
