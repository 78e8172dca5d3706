"""Opens this node's listeners for people and tools, and says who may log in."""
