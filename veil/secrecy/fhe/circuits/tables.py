"""Provides the look-ups that several circuits use, the score among them, and the halving tree for a least score.

A score is one look-up on the sum of the slots that a demand selects of a candidate's table: -3, -2, -1, 1 or 2 by level 0 to 4,
and 3 from 5 on, where something is short. A candidate's ciphertext may hold any number, or noise, and so may a demand: then the
look-up gives one of these or (past the padding bit) the negative of one. The values are closed under negation, so that is again
one of them, and everything after sees an honest score.
"""

import numpy as np

from veil.secrecy.fhe.circuits.torus import OUTPUT_STEP, Numbers, joined
from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL

SCORES = (-3, -2, -1, 1, 2, 3)
"""Each level has one of these scores; the last is that of an infeasible candidate. They are closed under negation."""

INFEASIBLE = SCORES[INFEASIBLE_LEVEL]


def scores(level: Numbers) -> Numbers:
    """Gives each candidate one of SCORES, from the sum of its slots (INFEASIBLE_LEVEL or more: infeasible)."""
    return level.look_up(lambda value: np.array(SCORES)[np.minimum(value, INFEASIBLE_LEVEL)])


def is_zero(values: Numbers, *, signed: bool = False, step: int = OUTPUT_STEP) -> Numbers:
    """Returns a bit for each place, 1 where the value is 0. By default the bits have the scale of outputs."""
    return values.look_up(lambda value: value == 0, signed=signed, step=step)


def misfits(scores: Numbers, *, step: int = OUTPUT_STEP) -> Numbers:
    """Returns for each score whether it is that of an infeasible candidate."""
    return is_zero(scores - INFEASIBLE, signed=True, step=step)


def least(values: Numbers) -> Numbers:
    """Returns the minimum, as a vector of one. For two values it is ``b + min(a - b, 0)``; no index travels up the tree."""
    while len(values) > 1:
        values = halved(values)
    return values


def halved(values: Numbers) -> Numbers:
    """Returns the lesser of each place in the first half and its partner in the second, followed by an odd last value."""
    half = len(values) // 2
    left = values[:half]
    right = values[half : 2 * half]
    smaller = right + (left - right).look_up(lambda value: np.minimum(value, 0), signed=True)
    return joined((smaller, values[2 * half :]))
