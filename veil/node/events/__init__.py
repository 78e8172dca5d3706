"""Reports what happens on the chain and to members as Kubernetes' Events."""
