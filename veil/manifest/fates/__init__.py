"""Each input that Kubernetes knows is honoured, named in a warning, or refused."""
