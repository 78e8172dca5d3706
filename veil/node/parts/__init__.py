"""These modules put a node together: they say which part talks to which. Nothing runs and nothing is decided here.

Each module has one frozen dataclass and one function that makes it from those before it. :mod:`veil.node.parts.assembly` calls
them in order, and :mod:`veil.node.parts.forward_references` lists every case in which a part needs a later one. The core's own
capabilities are made from these parts. A feature gets only the ports that :mod:`veil.node.parts.feature_ports` makes of them.
"""
