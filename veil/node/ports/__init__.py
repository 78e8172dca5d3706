"""These modules say what a feature may add to a node, and what it gets of the node for that."""
