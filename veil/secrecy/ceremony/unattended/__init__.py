"""Runs a dealer in a child of the node, for a ceremony that no operator attends (:mod:`veil.node.renewal`)."""
