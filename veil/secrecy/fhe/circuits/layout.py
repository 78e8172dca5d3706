"""Defines what a circuit reads of candidates.

Of every candidate, a circuit reads its level: the sum of the slots that the demand selects of its table. The profile ``precise``
also reads the sum of the slots FINER_SHIFT further on. Both are numbers 0..15; honest ones are 0..15 and 0..5.
"""

from collections.abc import Sequence

import numpy as np
import numpy.typing as npt

from veil.secrecy.fhe.circuits.spec import Profile
from veil.secrecy.fhe.encoding import FINER_SHIFT, INFEASIBLE_LEVEL

INPUTS: dict[Profile, tuple[str, ...]] = {"default": ("level",), "precise": ("level", "finer")}
"""Each profile's circuits take these inputs, in this order, all of shape (n,)."""

SHIFTS = {"level": 0, "finer": FINER_SHIFT}
"""Each input lies this many slots after those that a demand selects."""

PADDING = {"level": INFEASIBLE_LEVEL, "finer": 0}
"""An empty place has these inputs: it is infeasible whatever is asked."""


def levels(table: Sequence[int] | npt.NDArray[np.uint8], slots: Sequence[int]) -> dict[str, int]:
    """Returns a candidate's inputs in clear."""
    return {name: sum(int(table[slot + shift]) for slot in slots) for name, shift in SHIFTS.items()}
