"""Holds the messages that nodes exchange besides placement rounds."""
