"""Names the programs that connect Instances."""
