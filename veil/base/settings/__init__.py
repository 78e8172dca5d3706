"""Declares the VEIL_* settings of a node, and loads them."""
