"""Halves the variance that rounding adds to a look-up's input, in epochs of revision 2.

A look-up rounds the mask of its input twice: for the key switch, and to the powers of X. Each rounding error is multiplied by one
bit of a secret, which is 1/2 on average. So half the sum of the errors is a part of the noise that anyone can compute, and is
subtracted.
"""

import numpy as np

from veil.secrecy.fhe.circuits.torus import Rows


def centred(rows: Rows, kept_bits: int) -> Rows:
    """Returns ``rows`` with the bodies that suit their masks once these are rounded to the highest ``kept_bits``."""
    errors = (rows[:, :-1] << np.uint64(kept_bits)).view(np.int64) >> kept_bits
    result = rows.copy()
    result[:, -1] -= (errors >> 1).view(np.uint64).sum(axis=1)
    return result
