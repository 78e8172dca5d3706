"""A node's parts, and a whole member, in a real Kubernetes cluster: `make test-kubernetes`."""
