"""A real Kubernetes on one machine, offline, for benches and tests. Start with :func:`bench.kubernetes.cluster.kubernetes`."""
