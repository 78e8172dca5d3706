"""Decides which node holds a replica. A leaf is only a claim, because any of a shard's coordinators can append one."""
