"""Composes one node: :mod:`veil.node.parts` makes its parts, and :mod:`veil.node.node` runs them."""
