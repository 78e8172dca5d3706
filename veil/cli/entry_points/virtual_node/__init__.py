"""Names the programs of the virtual node."""
