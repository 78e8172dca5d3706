"""Circuits of four candidates, by who makes them."""

from veil.fhe.circuits.spec import CircuitSpec, circuits_of

OF_TODAY = circuits_of(("default", "precise"), (4,))

RELEASED = (CircuitSpec("default", "rank", 4), CircuitSpec("precise", "rank", 4))
"""Epochs of earlier versions order few candidates by these; today's by pairs."""
