"""Small workloads that wait for the committee share decisions: a home node has a pool of places found for them."""
