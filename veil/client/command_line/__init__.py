"""Holds what all commands share: their connection to a node, their groups, and their output.

It is no part of the released API.
"""
