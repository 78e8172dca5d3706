"""The shape ``choose`` marks each candidate that has the least score with one bit, then says "none fits". It takes 2 n
look-ups."""

from typing import Any

import numpy as np

from veil.fhe.circuits import tables
from veil.fhe.circuits.tables import INFEASIBLE


def choose(scores: Any) -> Any:
    """Returns the bits, shape (n + 1,). No candidate fits where the least score is that of the infeasible: the same look-up says
    so."""
    best = tables.least(scores)
    return tables.is_zero(np.concatenate((scores - best, best - INFEASIBLE)))
