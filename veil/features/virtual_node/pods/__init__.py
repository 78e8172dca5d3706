"""Follows the Pods and claims of the Node from their creation to their deletion, on both sides."""
