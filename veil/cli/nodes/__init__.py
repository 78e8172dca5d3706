"""Holds commands for a node's operator: node, image, evaluator."""
