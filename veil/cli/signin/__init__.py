"""Holds the commands that sign people in and out, and that give programs their tokens."""
