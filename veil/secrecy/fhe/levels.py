"""Computes how much a node with room wants a replica under best-fit: a level below FINEST_LEVELS, the least of which wins.

Every decision leaks something about the winner's free capacity. How *little* would be left over leaks most: that the node had
room is a lower bound, and that little would be left is an upper one. How *evenly* the node would be filled tells only which of
cpu and memory is short, and packs better where machines differ. So the scale ``even`` uses both (docs/concepts/privacy.md has the
figures). Epochs of earlier versions have ``left-over``, which uses only what is left over.

Figures are fractions of the reference node. Their first axis has cpu, then memory.
"""

from collections.abc import Callable, Mapping
from typing import Any, Literal

import numpy as np
import numpy.typing as npt

Scale = Literal["left-over", "even"]
Parts = npt.NDArray[np.float64]

LEFT_OVER_LEVELS = 5
"""A candidate with room has one of the levels 0..4, the least of which wins."""

FINER_LEVELS = 6
"""Each level has this many finer levels, which the profile ``precise`` looks at."""

FINEST_LEVELS = LEFT_OVER_LEVELS * FINER_LEVELS
"""Level and finer level, taken as one number, have this many values."""

REFERENCE_PART = 0.5
DEMAND_TIMES = 4.0
"""Left-over capacity counts up to this fraction of the reference plus this many times the demand.

Half or double of either figure packs about as well.
"""

EVEN_DEMAND_TIMES = 8.0
"""``even`` uses this in the place of DEMAND_TIMES."""

UNEVEN_PART = 0.6
"""Unevenness has this weight in a score of ``even``. What is left over has the rest."""

EVEN_LEVELS = (0.0, 0.34, 0.44, 0.54, 0.64, 1.0)
"""The levels of ``even`` begin at these scores, and end at the last.

They were found by trying some forty sets, with the leakage meter and the packing simulation, on other seeds than those of the
published figures.
"""


def left_over(had: Parts, asked: Parts) -> npt.NDArray[np.int64]:
    """Returns finest levels by what is left over, with fine steps where little is left, whether much is asked or little."""
    finest: npt.NDArray[np.int64] = np.minimum(_emptiness(had, asked, DEMAND_TIMES) * FINEST_LEVELS, FINEST_LEVELS - 1).astype(
        np.int64
    )
    return finest


def even(had: Parts, asked: Parts) -> npt.NDArray[np.int64]:
    """Returns finest levels by what is left over, and by how much more uneven cpu and memory get, relative to the demand."""
    left = had - asked
    farther = np.abs(left[0] - left[1]) - np.abs(had[0] - had[1])
    uneven = (1 + farther / np.maximum(asked.sum(axis=0), np.finfo(float).tiny)) / 2
    empty = np.minimum(_emptiness(had, asked, EVEN_DEMAND_TIMES), 1)
    score = (1 - UNEVEN_PART) * empty + UNEVEN_PART * uneven
    steps = np.interp(score, EVEN_LEVELS, np.arange(len(EVEN_LEVELS)) * float(FINER_LEVELS))
    finest: npt.NDArray[np.int64] = np.minimum(steps, FINEST_LEVELS - 1).astype(np.int64)
    return finest


def _emptiness(had: Parts, asked: Parts, demand_times: float) -> Any:
    """Returns the square root of what is left over, relative to REFERENCE_PART plus ``demand_times`` times the demand."""
    part = np.maximum((had - asked).mean(axis=0), 0) / (REFERENCE_PART + demand_times * asked.mean(axis=0))
    return np.sqrt(part)


SCALES: Mapping[Scale, Callable[[Parts, Parts], npt.NDArray[np.int64]]] = {"left-over": left_over, "even": even}
