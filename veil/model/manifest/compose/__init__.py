"""Converts a compose file to manifests."""
