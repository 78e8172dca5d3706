"""Defines the messages that nodes send and store, and their canonical bytes."""
