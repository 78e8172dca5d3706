"""Makes every evaluator choose the same Fourier plan, so that their results agree bit for bit.

Concrete's runtime picks one of sixteen algorithms for a transform by timing each for a few milliseconds. The choice changes the
rounding in the last bits of every ciphertext, and on a busy machine it is a lottery. No setting fixes it, so this module gives
the runtime a clock on which one good plan always wins: while the plans are chosen, the library's own pointer to ``clock_gettime``
leads to a counter. Nothing else in the process sees that clock.

Where that is not possible evaluation still works: the parent then starts
evaluators until one is in the epoch's class.
"""

import contextlib
import ctypes
import logging
import mmap
from collections.abc import Iterator
from pathlib import Path

import numpy as np

log = logging.getLogger(__name__)

FAST_MEASUREMENTS = frozenset({4, 8})
"""These measurements come out fast: the fifth algorithm (radix 8, decimation in frequency) for half the transform's size, and the
whole transform built on it. Measurements 0..7 are the algorithms at half size, 8 the whole, 9..16 those at full size."""

FAST_NS, SLOW_NS = 5_000_000, 20_000_000

_Clock = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_int, ctypes.POINTER(ctypes.c_int64))


class _Counter:
    """Each pair of readings is one measurement; its length depends on its number only."""

    def __init__(self) -> None:
        self._readings = 0
        self._now_ns = 10**12

    def read(self, _clock: int, time: "ctypes._Pointer[ctypes.c_int64]") -> int:
        measurement, is_end = divmod(self._readings, 2)
        self._readings += 1
        if is_end:
            self._now_ns += FAST_NS if measurement in FAST_MEASUREMENTS else SLOW_NS
        time[0], time[1] = divmod(self._now_ns, 10**9)
        return 0


@contextlib.contextmanager
def pinned(library: str) -> Iterator[bool]:
    """While this is open, the loaded ``library`` (a part of its path) chooses the pinned plan. Yields whether that is so."""
    counter = _Clock(_Counter().read)
    real, counting = (ctypes.cast(clock, ctypes.c_void_p).value or 0 for clock in (ctypes.CDLL(None).clock_gettime, counter))
    pointers = list(_pointers(library, real))
    if not pointers:
        log.warning("the Fourier plan cannot be pinned here: evaluators will differ and be restarted until they agree")
    try:
        for pointer in pointers:
            _write(pointer, counting)
        yield bool(pointers)
    finally:
        for pointer in pointers:
            _write(pointer, real)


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
    page, size = ctypes.c_void_p(pointer - pointer % mmap.PAGESIZE), ctypes.c_size_t(mmap.PAGESIZE)
    if ctypes.CDLL(None, use_errno=True).mprotect(page, size, mmap.PROT_READ | mmap.PROT_WRITE) != 0:
        raise OSError(ctypes.get_errno(), "mprotect of the pointer to the clock")
    ctypes.c_uint64.from_address(pointer).value = target
