"""Holds commands that administer a cluster through its registry: cluster, policy, key, role, rights, dispute, audit."""
