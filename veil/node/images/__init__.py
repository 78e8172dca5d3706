"""Brings the images that a tenant has loaded at its home node to the nodes that hold its replicas."""
