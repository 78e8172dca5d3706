"""A real Kubernetes that has a real Veil as one of its nodes: for tests, the conformance suite and a measurement."""
