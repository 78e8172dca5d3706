"""Verifies signed images. The node fetches their signatures with its own registry client, and cosign verifies them offline."""
