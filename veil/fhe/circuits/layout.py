"""Defines what a circuit reads of candidates, and how its outputs become a result.

Of every candidate a circuit reads the sum of the slots that the demand selects of its table, its level; and the profile
``precise`` the sum of those FINER_SHIFT further. Both are numbers 0..15; honest ones are 0..15 and 0..5.
"""

from collections.abc import Sequence

import numpy as np
import numpy.typing as npt

from veil.fhe.encoding import FINER_SHIFT, INFEASIBLE_LEVEL
from veil.fhe.material import CircuitMaterial, Profile

Rows = npt.NDArray[np.uint64]

INPUTS: dict[Profile, tuple[str, ...]] = {"default": ("level",), "precise": ("level", "finer")}
"""Each profile's compiled function takes these parameters, in this order, all of shape (n,)."""

SHIFTS = {"level": 0, "finer": FINER_SHIFT}
"""Each input lies this many slots after those that a demand selects."""

PADDING = {"level": INFEASIBLE_LEVEL, "finer": 0}
"""An empty place has these inputs: it is infeasible whatever is asked."""


def public_inputs(circuit: CircuitMaterial) -> list[list[int]]:
    """Returns the inputs that follow INPUTS and are no secret: how many marks a ``top`` asks for, unless it marks all that fit.

    So one compiled circuit serves every number of marks.
    """
    return [[circuit.marks]] if circuit.shape == "top" and circuit.marks < circuit.candidates else []


def levels(table: Sequence[int] | npt.NDArray[np.uint8], slots: Sequence[int]) -> dict[str, int]:
    """Returns a candidate's inputs in clear."""
    return {name: sum(int(table[slot + shift]) for slot in slots) for name, shift in SHIFTS.items()}


def result(outputs: Sequence[Rows]) -> Rows:
    """Returns the result's rows: the outputs one after the other."""
    return np.concatenate([output.reshape(-1, output.shape[-1]) for output in outputs])
