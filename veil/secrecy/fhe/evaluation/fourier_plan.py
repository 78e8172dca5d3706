"""Makes Concrete choose the same Fourier plan and roots of unity on every machine, so that results agree bit for bit.

Concrete's runtime picks the algorithms of a transform by timing each for a few milliseconds, and takes 2,048 constants from the C
library's ``sincos``. Either changes last bits, and one other bit gives an unrelated ciphertext of the same number. No setting
fixes them. So while the plans are made, the library's own pointers lead to a clock on which one plan always wins, and to the
roots that come with Veil. Nothing else in the process sees either.
"""

import contextlib
import ctypes
import math
import mmap
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np

from veil.errors import FheUnavailable
from veil.secrecy.fhe.kernel.roots import COUNT, roots

FAST_MEASUREMENTS = frozenset({4, 8})
"""Of the library's 27 measurements, these come out fast and all others tie.

Ordinary look-ups then get one step of radix 2 and transforms of radix 8, and wide ones radix 2 throughout. Released bytes depend
on that.
"""

FAST_NS = 5_000_000
SLOW_NS = 20_000_000

_Clock = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_int, ctypes.POINTER(ctypes.c_int64))
_SineAndCosine = ctypes.CFUNCTYPE(None, ctypes.c_double, ctypes.POINTER(ctypes.c_double), ctypes.POINTER(ctypes.c_double))


class _Counter:
    """Fakes the clock. Each pair of readings is one measurement, whose length depends only on its number."""

    def __init__(self) -> None:
        self._readings = 0
        self._now_ns = 10**12

    def read(self, _clock: int, time: ctypes._Pointer[ctypes.c_int64]) -> int:
        measurement, is_end = divmod(self._readings, 2)
        self._readings += 1
        if is_end:
            self._now_ns += FAST_NS if measurement in FAST_MEASUREMENTS else SLOW_NS
        time[0], time[1] = divmod(self._now_ns, 10**9)
        return 0


def _shipped_sincos(angle: float, sine: ctypes._Pointer[ctypes.c_double], cosine: ctypes._Pointer[ctypes.c_double]) -> None:
    """Replaces ``sincos`` with the roots that come with Veil. Concrete asks for the angles pi k / 2048 below a right angle."""
    cosine[0], sine[0] = roots().of_twist[round(angle / (math.pi / 2) * COUNT)]


@contextlib.contextmanager
def pinned(path: Path, *, shipped_roots: bool) -> Iterator[None]:
    """While this is open, the loaded library at ``path`` makes the pinned plans. Raises FheUnavailable where that fails."""
    with contextlib.ExitStack() as redirections:
        redirections.enter_context(_redirected(path, "clock_gettime", _Clock(_Counter().read)))
        if shipped_roots:
            redirections.enter_context(_redirected(path, "sincos", _SineAndCosine(_shipped_sincos)))
        yield


@contextlib.contextmanager
def _redirected(path: Path, function: str, replacement: Any) -> Iterator[None]:
    """While this is open, the library calls ``replacement`` in place of the C library's ``function``."""
    real = _address(ctypes.CDLL(None)[function])
    pointers = list(_pointers(path.name, real))
    if not pointers:
        raise FheUnavailable(
            f"Concrete's library does not call {function} as expected", hint=f"remove {path.parent}, and install it again"
        )
    try:
        for pointer in pointers:
            _write(pointer, _address(replacement))
        yield
    finally:
        for pointer in pointers:
            _write(pointer, real)


def _address(function: Any) -> int:
    return ctypes.cast(function, ctypes.c_void_p).value or 0


def _pointers(library: str, target: int) -> Iterator[int]:
    """Yields the addresses at which the library's data holds ``target``."""
    for line in Path("/proc/self/maps").read_text().splitlines():
        span, allowed, *_ = line.split()
        if library in line and allowed in ("r--p", "rw-p"):
            start, end = (int(address, 16) for address in span.split("-"))
            words = np.frombuffer(memoryview((ctypes.c_char * (end - start)).from_address(start)), dtype=np.uint64)
            yield from (start + words.itemsize * int(place) for place in np.flatnonzero(words == target))


def _write(pointer: int, target: int) -> None:
    """Stores a pointer, after making its page writable."""
    page = ctypes.c_void_p(pointer - pointer % mmap.PAGESIZE)
    size = ctypes.c_size_t(mmap.PAGESIZE)
    if ctypes.CDLL(None, use_errno=True).mprotect(page, size, mmap.PROT_READ | mmap.PROT_WRITE) != 0:
        raise OSError(ctypes.get_errno(), "mprotect of a pointer in Concrete's library")
    ctypes.c_uint64.from_address(pointer).value = target
