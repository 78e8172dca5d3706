"""Gives pods Veil's names, and keeps them apart: by a gateway, Kubernetes Services in front of it, and NetworkPolicies."""
