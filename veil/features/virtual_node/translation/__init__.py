"""Writes a Pod of Kubernetes as a remote Pod that names nothing of its cluster. Only `sources.py` does I/O."""
