"""Holds commands that write and show objects: apply, get, delete and their like."""
