"""Saves what only one node's directory has in a file, and makes a directory of that file again."""
