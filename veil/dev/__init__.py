"""`veil dev`: a whole cluster on one machine, of real parts: a chain, the registry, a ceremony, nodes, a containerd each."""
