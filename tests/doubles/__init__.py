"""The ports of the product in memory, for faults and virtual time. Each passes the suite of the real thing."""
