"""Implements the commands for the data of deleted claims."""
