"""Holds what organisations do in a registry: found a cluster, invite, join, and vote in its council."""
