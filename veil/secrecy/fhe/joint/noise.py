"""Draws noise that no dealer knows, and that is as small as that of a single dealer.

A dealer that adds noise of its own must add all that security asks for, because the others may know theirs. Five dealers would
give five times the variance, and keys would need larger dimensions. So most of each error is made of joint bits: it is a whole
number of *steps*, the sum of SUMMED uniform numbers of UNIFORM_BITS bits. Each dealer adds a uniform part of one step. One honest
dealer's part fills the gaps, and the four others at most add 1.6 % of variance, which the dimensions have room for.
"""

import math

import numpy as np

from veil.secrecy.fhe.encryption import ring
from veil.secrecy.fhe.joint.draws import Draws

SUMMED = 4
UNIFORM_BITS = 3
BITS = SUMMED * UNIFORM_BITS
"""An error takes this many joint bits."""

_STEPS_VARIANCE: float = (SUMMED * (4**UNIFORM_BITS - 1) + 1) / 12
"""The joint steps and one dealer's part have this variance together, in steps."""


def variance_ratio(dealers: int) -> float:
    """Returns the variance of joint noise over the one that was asked for."""
    return 1 + (dealers - 1) / 12 / _STEPS_VARIANCE


def joint_errors(bits: ring.Polynomial, deviation: float, dealer: int, draws: Draws) -> ring.Polynomial:
    """Returns a dealer's terms of centred errors, one for every BITS of its terms of joint ``bits``.

    ``deviation`` is a fraction of the torus.
    """
    step = math.ceil(deviation * 2.0**64 / math.sqrt(_STEPS_VARIANCE)) | 1  # odd, so that a part has a middle
    weights = np.tile(np.uint64(1) << np.arange(UNIFORM_BITS, dtype=np.uint64), SUMMED)
    steps = bits.reshape(-1, BITS) @ weights
    if dealer == 0:
        steps -= np.uint64(SUMMED * (2**UNIFORM_BITS - 1) // 2)
    parts = [int.from_bytes(draws.take(16), "little") % step - step // 2 for _ in steps]
    errors: ring.Polynomial = steps * np.uint64(step) + np.array(parts, dtype=np.int64).view(np.uint64)
    return errors
