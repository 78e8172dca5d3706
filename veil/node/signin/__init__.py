"""Adds sign-in and programs' tokens to a node."""
