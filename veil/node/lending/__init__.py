"""Serves `veil lend`, and ends the guests that the terms do not allow."""
