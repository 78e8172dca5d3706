"""Checks an object against its schema and the rules beyond it, and words what is wrong."""
