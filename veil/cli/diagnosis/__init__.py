"""Holds commands that explain what is wrong: why and doctor, with their checks and texts."""
