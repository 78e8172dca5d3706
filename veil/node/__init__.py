"""Composes one node: :mod:`veil.node.parts` makes its parts, and :mod:`veil.node.node` runs them.

Here the parts below meet: the node follows the chain, loads key epochs, answers its peers, and turns Instances into placements
and containers. ``founding`` holds what organisations exchange when they found a cluster or join one.
"""
