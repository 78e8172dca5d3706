"""One node gives a namespace's replicas their turns to leave draining nodes, so that its services stay up."""
