"""Compares what a program sees of its Pod on Veil and on Kubernetes."""
