"""Plays the committee member, which checks and evaluates rounds, and releases its parts of decisions and of content keys."""
