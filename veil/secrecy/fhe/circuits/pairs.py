"""The shape ``pairs`` says which of every two candidates goes first, and which candidates do not fit.

One look-up on the difference of two scores says whether the later candidate goes first, which it does only with a smaller
score. Ties go by position, which is drawn by lot for each round: so this is a strict order, and it says neither how large
scores are nor which were equal. Infeasible candidates come last, and one bit each says which they are.

The outcomes of all pairs say the same as the ranks that follow from them, so ranks are not computed where the outcomes are few
enough to be opened (:data:`veil.secrecy.fhe.circuits.spec.OPENED_PAIRS_MAX`). :mod:`veil.secrecy.fhe.circuits.rank` has what is
done with more.

``precise`` tells equal scores apart by the finer level, of which it keeps four values: one more look-up for each pair maps the
scores' difference to -4, 0 or 4, and the sum of that and the difference of two finer levels fits into four bits. Infeasible
candidates all get the same finer level, or their order would reveal it.

Everything here is computed from honest scores and finer levels, which any ciphertext gives
(:mod:`veil.secrecy.fhe.circuits.tables`), so for any telemetry all outputs are bits, and those of some honest table.

For n places, up to 8, it opens n (n + 1) / 2 bits. 8 places take 44 look-ups, and 96 with ``precise``.
"""

import numpy as np

from veil.secrecy.fhe.circuits import tables
from veil.secrecy.fhe.circuits.pairs_clear import RANKED_FINER
from veil.secrecy.fhe.circuits.torus import OUTPUT_STEP, STEP, Numbers, joined

APART = 4
"""Two finer levels always differ by less than this."""


def pairs(scores: Numbers, finer: Numbers | None = None) -> Numbers:
    """Returns the bits: whether the later candidate of each pair goes first, then which do not fit.

    A candidate that does not fit has the largest score, so the same look-up says it.
    """
    misfits = scores - (tables.INFEASIBLE - 1)
    return _is_positive(joined((_compared(scores, finer), misfits)), OUTPUT_STEP)


def later_first(scores: Numbers, finer: Numbers | None) -> Numbers:
    """Returns the bits of all pairs alone, in the order of :func:`veil.secrecy.fhe.circuits.pairs_clear.places`."""
    return _is_positive(_compared(scores, finer), STEP)


def _is_positive(values: Numbers, step: int) -> Numbers:
    return values.look_up(lambda value: value > 0, signed=True, step=step)


def _compared(scores: Numbers, finer: Numbers | None) -> Numbers:
    """Returns a value for each pair that is positive where the later candidate goes first."""
    return _differences(scores) if finer is None else _finer_differences(scores, finer)


def _differences(values: Numbers) -> Numbers:
    """Returns for each pair the earlier value minus the later one."""
    return joined([values[:-step] - values[step:] for step in range(1, len(values))])


def _finer_differences(scores: Numbers, finer: Numbers) -> Numbers:
    signs = _differences(scores).look_up(lambda value: APART * np.sign(value), signed=True)
    return signs + _differences(_unless_misfit(_odd_finer(finer) + tables.misfits(scores, step=STEP)))


def _odd_finer(finer: Numbers) -> Numbers:
    """Maps a finer level to -3, -1, 1 or 3: these are closed under negation, and leave room for a bit between them."""
    return finer.look_up(lambda value: 2 * np.array(RANKED_FINER)[np.minimum(value, len(RANKED_FINER) - 1)] - 3)


def _unless_misfit(values: Numbers) -> Numbers:
    """Maps an odd value back to its finer level 0..3, and a value to which 1 was added to 0."""
    return values.look_up(lambda value: np.where(value % 2 == 1, (value + 3) // 2, 0), signed=True)
