"""Parses and validates manifests, and translates those of Kubernetes and Compose into Veil's kinds."""
