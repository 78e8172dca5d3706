"""The exact circuits mark no more candidates than a round asks for, and break ties by numbers that no party can read.

Committee members know the candidates' places. If the first places won, a member that sees the winners would know that all
candidates before them are worse. So these circuits draw encrypted numbers (:meth:`Numbers.drawn`).
:mod:`veil.secrecy.fhe.circuits.exact_clear` says what they do with them.

Only scores and comparisons read an input, so the bound on the marks holds for any ciphertexts.
"""

import numpy as np

from veil.secrecy.fhe.circuits import tables
from veil.secrecy.fhe.circuits.spec import SKIPPED_MAX, running_groups, stages
from veil.secrecy.fhe.circuits.top import best_levels
from veil.secrecy.fhe.circuits.torus import OUTPUT_STEP, STEP, Numbers, joined

WON = OUTPUT_STEP // STEP
"""A winner has this value. It equals an output's 1, and exceeds any difference of two scores plus a coin."""


def choose(level: Numbers, *, noisy: bool = False) -> Numbers:
    """Returns the output bits: one mark, and "none fits". It takes 3.5 n look-ups or so, and 3 n if ``noisy``.

    The least scores go up the tournament's tree, and the win comes down. ``noisy`` marks are differences of look-ups, with more
    noise than the floods are made for: a wide look-up has to follow.
    """
    fields = [tables.scores(level)]
    while len(fields[-1]) > 2:
        fields.append(tables.halved(fields[-1]))
    coins = level.drawn(stages(len(level)), below=2)
    won = level.constant(WON)
    for stage in reversed(range(1, len(fields))):
        to_left, _, _ = _losses(fields[stage], won, coins[stage : stage + 1])
        won = _passed_down(won, to_left.at_most(0, weight=WON))
    to_left, *to_others = _losses(fields[0], won, coins[:1])
    some_fits = -fields[-1].sum() + 2 * tables.INFEASIBLE
    if not noisy:
        return joined((to_left, *to_others, some_fits)).at_most(0, weight=WON)
    bits = joined((to_left, some_fits)).at_most(0, weight=WON)
    return joined((_passed_down(won, bits[:-1]), bits[-1:]))


def _passed_down(won: Numbers, left: Numbers) -> Numbers:
    """Returns WON for the winner of a stage: for the left of each pair, then the right, then the odd one."""
    return joined((left, won[: len(left)] - left, won[len(left) :]))


def _losses(scores: Numbers, won: Numbers, coin: Numbers) -> tuple[Numbers, Numbers, Numbers]:
    """Returns numbers that are positive for all but the winner: for the left of each pair, the right, and the odd one.

    ``won`` has WON for the pair, or the odd one, that wins all later stages.
    """
    half = len(scores) // 2
    lost = -won + WON
    behind = scores[:half] - scores[half : 2 * half] + coin
    return lost[:half] + behind, lost[:half] - behind + 1, lost[half:]


def top(level: Numbers, wanted: int, *, weight: int) -> Numbers:
    """Returns the marks and "none fits", each 0 or ``weight``. It takes n + 2 look-ups more than with ties, or so.

    A look-up at each place counts the marks before it, and a mark is the step from one count to the next. If the best are
    fewer than ``wanted``, a negative number is skipped, so the last count is always ``wanted``.
    """
    best, shift = best_levels(level, wanted)
    before, count = _running_counts(best, wanted)
    drawn = level.drawn(1, below=SKIPPED_MAX + 1)
    enough = wanted + SKIPPED_MAX
    skipped = drawn - (count - drawn + SKIPPED_MAX).look_up(lambda value: np.maximum(enough - value, 0))
    given = (before - skipped + SKIPPED_MAX).look_up(lambda value: weight * np.clip(value - SKIPPED_MAX, 0, wanted))
    marks = joined((given[1:], level.constant(weight * wanted))) - given
    return joined((marks, (count + shift).at_most(0, weight=weight)))


def _running_counts(bits: Numbers, wanted: int) -> tuple[Numbers, Numbers]:
    """Returns how many bits are 1 before each place, and in all. From ``wanted`` + SKIPPED_MAX on, a count may be less."""
    before = []
    count = bits.constant(0)
    cuts = running_groups(len(bits), wanted)
    for place in range(len(bits)):
        before.append(count.capped(wanted + SKIPPED_MAX) if place in cuts else count)
        count = before[-1] + bits[place : place + 1]
    return joined(before), count
