"""The shape ``pairs`` says which of every two candidates goes first, and which candidates do not fit.

One look-up on the difference of two scores says whether the later candidate goes first, which it does only with a smaller
score. Ties go by position, which is drawn by lot for each round: so this is a strict order, and it says neither how large
scores are nor which were equal. Infeasible candidates come last, and one bit each says which they are.

The outcomes of all pairs say the same as the ranks that follow from them, so ranks are not computed where the outcomes are few
enough to be opened (:data:`veil.fhe.circuits.spec.OPENED_PAIRS_MAX`). :mod:`veil.fhe.circuits.rank` has what is done with more.

``precise`` tells equal scores apart by the finer level, of which it keeps four values: one more look-up a pair makes -4, 0 or 4
of the scores' difference, and that and the difference of two finer levels have four bits together. Infeasible candidates all
get the same finer level, or their order would tell it.

Everything here is computed from honest scores and finer levels, which any ciphertext gives (:mod:`veil.fhe.circuits.tables`), so
for any telemetry all outputs are bits, and those of some honest table.
"""

from typing import Any

import numpy as np

from veil.fhe.circuits import tables
from veil.fhe.circuits.pairs_clear import RANKED_FINER

APART = 4
"""Two finer levels always differ by less than this."""

_is_positive = tables.table(lambda value: value > 0)
_sign = tables.table(lambda value: APART * np.sign(value))

_odd_finer = tables.table(lambda value: 2 * np.array(RANKED_FINER)[np.minimum(value, len(RANKED_FINER) - 1)] - 3)
"""Maps a finer level to -3, -1, 1 or 3: these are closed under negation, and leave room for a bit between them."""

_unless_misfit = tables.table(lambda value: np.where(value % 2 == 1, (value + 3) // 2, 0))
"""Maps an odd value back to its finer level 0..3, and a value to which 1 was added to 0."""


def pairs(scores: Any, finer: Any | None = None) -> Any:
    """Returns the bits, as one output: whether the later candidate of each pair goes first, then which do not fit.

    A candidate that does not fit has the largest score, so the same look-up says it.
    """
    misfits = scores - (tables.INFEASIBLE - 1)
    return _is_positive(np.concatenate((_compared(scores, finer), misfits)))


def later_first(scores: Any, finer: Any | None) -> Any:
    """Returns the bits of all pairs alone, in the order of :func:`veil.fhe.circuits.pairs_clear.places`."""
    return _is_positive(_compared(scores, finer))


def _compared(scores: Any, finer: Any | None) -> Any:
    """Returns a value for each pair that is positive where the later candidate goes first."""
    return _differences(scores) if finer is None else _finer_differences(scores, finer)


def _differences(values: Any) -> Any:
    """Returns for each pair the earlier value less the later one."""
    count = values.shape[0]
    return np.concatenate(tuple(values[: count - step] - values[step:] for step in range(1, count)))


def _finer_differences(scores: Any, finer: Any) -> Any:
    misfits = tables.is_zero(scores - tables.INFEASIBLE)
    return _sign(_differences(scores)) + _differences(_unless_misfit(_odd_finer(finer) + misfits))
