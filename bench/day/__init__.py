"""Simulates a day of a large cluster on the real placement code, in virtual time."""
