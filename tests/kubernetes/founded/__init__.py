"""A real Kubernetes joins a founded cluster: `make test-closed-sites-kubernetes`."""
