"""Reads the roots of unity that come with Veil. C libraries round some of them differently, so no engine computes its own."""

import functools
from pathlib import Path
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

COUNT = 1024


class Roots(NamedTuple):
    """Holds two tables of roots. Each has COUNT rows of a real and an imaginary part."""

    of_transform: npt.NDArray[np.float64]
    """Row k is exp(-2 pi i k / 1024)."""
    of_twist: npt.NDArray[np.float64]
    """Row k is exp(pi i k / 2048)."""


@functools.cache
def roots() -> Roots:
    """Returns the roots. The first call reads their file."""
    first_half, of_twist = np.split(np.loadtxt(Path(__file__).with_name("roots.txt")), [COUNT // 2])
    return Roots(np.concatenate((first_half, -first_half)), of_twist)
