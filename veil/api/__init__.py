"""Serves a node's objects in the form of Kubernetes' API, to `veil`, kubectl, the console and the controllers."""
