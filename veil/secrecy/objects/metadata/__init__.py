"""Shares annotations, finalizers and owner references among the home nodes of a namespace."""
