"""Reports a node's work to its operator, as metrics and traces."""
