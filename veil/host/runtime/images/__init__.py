"""Reads and pulls OCI images, whatever driver stores them."""
