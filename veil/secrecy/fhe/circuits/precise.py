"""The profile ``precise`` chooses the first candidate that has the least score and, among those, the least finer level.

It takes about 7 n look-ups. A candidate's finer level t is one look-up on ``8 b + v``: b is 0 where it has the least score, else
1, and v is what it sent, honestly 0..5. It gives -3..2 by v where b is 0, and 3 where b is 1. Any v makes it return one of these
or (past the padding bit) its negative, which again is -3..3. An honest candidate could have each of these: 3 if it does not have
the least score, and any other value if it does. Sending the least score changes neither the least score nor the others' part, so
outputs are those of some honest table.

The first of several marks is the one with none before it in its group and no group with a mark before its own. All these
counts are at least 0 and only their sum matters: a mark is the first where ``marks before + (1 - mark) + groups before`` is 0.
With eight groups of eight that is at most 15, the sum of 15 look-ups.
"""

import numpy as np

from veil.secrecy.fhe.circuits import tables
from veil.secrecy.fhe.circuits.spec import group_size
from veil.secrecy.fhe.circuits.torus import OUTPUT_STEP, STEP, Numbers, joined
from veil.secrecy.fhe.levels import FINER_LEVELS

OTHERS = 8
"""The circuit adds this to the finer level of candidates without the least score."""


def choose_one(scores: Numbers, finer: Numbers) -> Numbers:
    """Returns the bits: n of which exactly one is a mark, and "none fits"."""
    best = tables.least(scores)
    return joined((_first(least_finer(scores - best, finer, step=STEP)), tables.misfits(best)))


def least_finer(above: Numbers, finer: Numbers, *, step: int = OUTPUT_STEP) -> Numbers:
    """Marks the candidates of least finer level among those with the least score. It takes 3 n + (n - 1) look-ups."""
    weighted = above.look_up(lambda value: np.where(value == 0, 0, OTHERS)) + finer
    levels = weighted.look_up(
        lambda value: np.where(value < OTHERS, np.minimum(value, FINER_LEVELS - 1), FINER_LEVELS) - FINER_LEVELS // 2
    )
    return tables.is_zero(levels - tables.least(levels), step=step)


def _first(marks: Numbers) -> Numbers:
    places = np.arange(len(marks))
    group = places // group_size(len(marks))
    before = marks @ ((places[:, None] < places) & (group[:, None] == group)) - marks + 1
    if group[-1]:
        groups = np.arange(group[-1] + 1)
        marked = (marks @ (group[:, None] == groups)).look_up(lambda count: count != 0)
        before += marked @ (groups[:, None] < group)
    return tables.is_zero(before)
