"""Reads the placement log: its leaves, where each shard's log ends, and what binds a replica to a node."""
