"""Checks an object against its schema and the rules beyond it, and explains what is wrong."""
