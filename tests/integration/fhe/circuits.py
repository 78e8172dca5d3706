"""Circuits of four candidates, by who makes them."""

import os

from veil.secrecy.fhe.circuits.spec import CircuitSpec, circuits_of, made_exact

OF_TODAY = circuits_of(("default", "precise"), (4,))

RELEASED = (CircuitSpec("default", "rank", 4), CircuitSpec("precise", "rank", 4))
"""Epochs of earlier versions order few candidates by these; today's by pairs."""

SOAK = int(os.environ.get("SOAK_FHE_CASES", "0"))

JOINT = os.environ.get("SOAK_FHE_KEYS") == "joint"
"""The soak's epochs are made by several dealers. Such epochs seal their marks, so they have no orders."""

OF_FOUR = circuits_of(("default", "precise"), (4,), sealed=True) if JOINT else (*OF_TODAY, *RELEASED)

TIED = (
    circuits_of(("default",), (*range(2, 9), 16, 32, 64), sealed=True)
    if SOAK
    else (*circuits_of(("default",), (4,), sealed=True), CircuitSpec("default", "top", 16, 3))
)

EXACT = tuple(spec for spec in map(made_exact, TIED) if spec.exact)

SEALED = (*TIED, *EXACT)
"""An epoch that seals its marks has these, under keys of its own level of security."""
