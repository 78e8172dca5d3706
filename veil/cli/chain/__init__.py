"""Holds the commands for a chain of the members' own."""
