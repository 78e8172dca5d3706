"""Holds the commands for the members' chain."""
