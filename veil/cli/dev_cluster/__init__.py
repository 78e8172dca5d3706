"""Runs a whole cluster on one machine for `veil dev`, of real parts: chain, registry, ceremony, nodes, a containerd each."""
