"""Names the gateway of a Kubernetes cluster that is a member."""
