"""Saves a node's irreplaceable files in one backup file, and restores the node's directory from it."""
