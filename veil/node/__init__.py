"""This package composes one node, and is the only place that knows all its parts: :mod:`veil.node.parts` makes them, and
:mod:`veil.node.node` runs them.
"""
