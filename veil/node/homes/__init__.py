"""Lets a namespace outlast its home node: with further home nodes, and with the committee while all of them are off."""
