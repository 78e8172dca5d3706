"""Serves the web console (`veil ui`) on this machine's loopback, in front of the node's API."""
