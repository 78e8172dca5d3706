"""Decides when a replica that found no room is tried again."""
