"""Computes the marks of the circuits `choose` and `top` for many decisions at once.

A test holds this against the circuits' clear reference.
"""

import numpy as np

from bench.packing.load import Ints
from bench.packing.policies import Bools
from veil.secrecy.fhe.circuits.top_clear import LAST_LEVELS
from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL


def marked(scores: Ints, marks: Ints) -> Bools:
    """[D, N]: the candidates with room that each decision marks, given ``scores`` [D, N] and the ``marks`` [D] asked for."""
    needed = np.take_along_axis(np.sort(scores, axis=1), np.minimum(marks, scores.shape[1])[:, None] - 1, axis=1)
    needed = np.minimum(needed, INFEASIBLE_LEVEL - 1)
    border = np.where(marks[:, None] == 1, needed, np.array(LAST_LEVELS)[np.searchsorted(LAST_LEVELS, needed)])
    found: Bools = scores <= border
    return found
