"""Passes arrays to functions in C: those of the kernel, and those of Concrete's library."""

import ctypes
from typing import Any

import numpy as np
import numpy.typing as npt

from veil.secrecy.fhe.circuits.torus import Rows

ALIGNMENT_BYTES = 128
"""A key in the Fourier domain begins at a multiple of this."""

Argument = npt.NDArray[Any] | int | ctypes.c_double | ctypes.Structure


def call(library: ctypes.CDLL, function: str, *arguments: Argument) -> None:
    """Calls a function that returns nothing, with integers as words and arrays by their addresses. Other threads run meanwhile.

    The function checks no sizes, so the caller does.
    """
    library[function](*map(_in_c, arguments))


def aligned(size_bytes: int, alignment: int = ALIGNMENT_BYTES) -> Rows:
    """Returns words of at least that size, whose address is a multiple of ``alignment``."""
    words = -(-size_bytes // 8)
    memory = np.empty(words + alignment // 8, dtype=np.uint64)
    start = -memory.ctypes.data % alignment // 8
    return memory[start : start + words]


def _in_c(argument: Argument) -> object:
    if isinstance(argument, np.ndarray):
        assert argument.flags.c_contiguous
        return ctypes.c_void_p(argument.ctypes.data)
    return ctypes.c_size_t(argument) if isinstance(argument, int) else argument
