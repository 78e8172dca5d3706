"""Holds the commands by which organisations found a cluster: `found`, `invite`, `join`, `approve` and `status`."""
