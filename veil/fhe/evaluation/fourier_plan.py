"""Makes every evaluator choose the same Fourier plan, so that their results agree bit for bit.

Concrete's runtime picks one of sixteen algorithms for its transforms by timing each for a few milliseconds at its first
evaluation. The choice changes the rounding in the last bits of every ciphertext, and on a busy machine it is a lottery.
No setting fixes it, so this module gives the runtime a clock to measure with on which one good plan always wins: the entries
for ``clock_gettime`` in the runtime library's own relocation tables point to a counter for the time of the first evaluation,
and back to the C library's afterwards. Nothing else in the process sees that clock.

Where that is not possible (another processor, another library layout) evaluation still works: the parent then starts
evaluators until one is in the epoch's class.
"""

import contextlib
import ctypes
import logging
from collections.abc import Iterator

from veil.fhe.evaluation import relocations

log = logging.getLogger(__name__)

LIBRARY = "libConcretelangRuntime"
SYMBOL = b"clock_gettime"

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
def pinned() -> Iterator[bool]:
    """While this is open, a first evaluation chooses the pinned plan. Yields whether that is so."""
    slots = relocations.slots(LIBRARY, SYMBOL)
    if not slots:
        log.warning("the Fourier plan cannot be pinned here: evaluators will differ and be restarted until they agree")
        yield False
        return
    callback = _Clock(_Counter().read)
    address = ctypes.cast(callback, ctypes.c_void_p).value or 0
    before = [(slot, relocations.write(slot, address)) for slot in slots]
    try:
        yield True
    finally:
        for slot, original in before:
            relocations.write(slot, original)
