"""Names the programs of a Kubernetes cluster that is a member."""
