"""Gives the API server what it expects of a kubelet: a Node, its Lease, and a port for logs, commands and metrics."""
