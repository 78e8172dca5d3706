"""Accounts for what this machine has and what Instances take of it: capacity, GPUs, disk, images, evictions."""
