"""Decides which home node follows a GitSource, and shows its status on the others."""
