"""Holds what all commands share, those of features too: their connection to a node, their groups, and their output.

It is no part of the released API.
"""
