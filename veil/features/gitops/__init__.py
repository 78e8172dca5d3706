"""Follows a Git repository, from a commit to the objects that it describes. Nothing here knows a node or a chain."""
