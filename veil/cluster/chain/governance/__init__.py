"""Deploys and upgrades a registry, and drives its timelock, its votes and its disputes."""
