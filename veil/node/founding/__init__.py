"""Holds what organisations exchange and store when they found a cluster or join one. The commands are in `veil/cli/founding/`."""
