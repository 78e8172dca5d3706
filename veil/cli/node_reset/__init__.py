"""Implements `veil node reset`, which takes one node off its machine and leaves all other nodes there as they are."""
