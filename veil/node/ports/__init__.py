"""These modules say what a feature may add to a node, and what it gets of the node for that.

A feature describes its work as a :mod:`~veil.node.ports.capability`, which it makes from the :mod:`~veil.node.ports.feature`
ports. Those reach no key, no Secret and no figure. The ports that do are :mod:`~veil.node.ports.granted` to single features by
the table in :mod:`veil.node.parts.feature_ports`. This bounds a feature's mistakes. It does not bound an intruder, because a
feature runs in the node's process.
"""
