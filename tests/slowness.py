"""How much slower than a quiet machine the one may be that runs the tests."""

SLOWDOWN = 3
"""Deadlines are written for two quiet cores and multiplied by this: CI has slower cores, and runs two parts on them at a time.

Only a test that fails waits that long.
"""
