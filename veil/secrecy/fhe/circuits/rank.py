"""The shape ``rank`` orders candidates where the outcomes of all pairs would be too many bits to open.

Up to 16 candidates it is a strict order. A candidate's rank is the number of those that :mod:`veil.secrecy.fhe.circuits.pairs`
puts before it. Its digits are outputs of one bit each, because outputs of one bit leave the most room for the noise that hides
the key when they are opened.

Beyond 16, the pairs are too many. The circuit finds the least score, and then again without the candidates that have it: their
differences from the least (0) become 7, more than any. With the others that fit that makes three classes; inside a class
candidates tie. With ``precise`` the first class are those that ``choose`` would mark if it did not pick one by position, the
second the others of least score.

Epochs of earlier versions have ranks of few candidates too, where today's have pairs.

A strict order of n opens n (log2 n + 1) bits, and classes (from 27 places) 3 n. 16 places take 216 look-ups and 32 take 222; with
``precise``, 384 and 254.
"""

import numpy as np

from veil.secrecy.fhe.circuits import tables
from veil.secrecy.fhe.circuits.pairs import later_first
from veil.secrecy.fhe.circuits.precise import least_finer
from veil.secrecy.fhe.circuits.spec import PAIRS_MAX, RANK_MINIMA, rank_bits
from veil.secrecy.fhe.circuits.torus import OUTPUT_STEP, Numbers, joined

FAR = 7
"""No score is this far above the least one."""


def rank(scores: Numbers, finer: Numbers | None = None) -> Numbers:
    """Returns the bits, n at a time: digits of ranks from the lowest, or classes; then which do not fit."""
    parts = _by_pairs(scores, finer) if len(scores) <= PAIRS_MAX else _by_classes(scores, finer)
    return joined((*parts, tables.misfits(scores)))


def _by_pairs(scores: Numbers, finer: Numbers | None) -> list[Numbers]:
    count = len(scores)
    outcomes = later_first(scores, finer)
    earlier = np.concatenate([np.arange(count - step) for step in range(1, count)])
    later = np.concatenate([np.arange(step, count) for step in range(1, count)])
    places = np.arange(count)
    # A candidate's rank counts the earlier ones that it does not beat (its position minus those that it beats), and the later
    # ones that beat it.
    after = outcomes @ (earlier[:, None] == places) + places
    ranks = after - outcomes @ (later[:, None] == places)
    return [_digit(ranks, digit) for digit in range(rank_bits(count))]


def _digit(ranks: Numbers, digit: int) -> Numbers:
    return ranks.look_up(lambda value: value >> digit & 1, step=OUTPUT_STEP)


def _by_classes(scores: Numbers, finer: Numbers | None) -> list[Numbers]:
    if finer is not None:
        above = scores - tables.least(scores)
        return [least_finer(above, finer), tables.is_zero(above)]
    classes = []
    remaining = scores
    for place in range(RANK_MINIMA):
        above = remaining - tables.least(remaining)
        classes.append(tables.is_zero(above))
        if place < RANK_MINIMA - 1:
            remaining = above.look_up(lambda value: np.where(value == 0, FAR, value))
    return classes
