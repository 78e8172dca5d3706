"""Names the program that tries a cluster's NetworkPolicies."""
