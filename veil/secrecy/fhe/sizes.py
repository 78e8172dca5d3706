"""Chooses which sizes of a resource an epoch tells apart: round figures, spaced like squares (for disk, fourth powers).

People ask for round figures and buy machines of round figures, so a list of sizes that lacks them rounds nearly everything;
quadratic spacing has fine steps where small ones are needed and loses least where figures are not round. A disk has few sizes and
needs small ones among them.
"""

from functools import cache
from heapq import heappop, heappush
from math import isqrt

GIB = 1 << 30

_ROUND_CPU_MILLI = (5, 10, 25, 50, 100, 250, 500, *(1000 << power for power in range(40)))
_POWERS_OF_TWO = tuple(1 << power for power in range(60))

ROUND: dict[str, tuple[int, ...]] = {
    "cpu_milli": _ROUND_CPU_MILLI,
    "memory_bytes": _POWERS_OF_TWO,
    "disk_bytes": _POWERS_OF_TWO,
    "gpu_count": _POWERS_OF_TWO,
}
"""Lists each resource's steps, ascending. The larger the step that divides a figure, the rounder the figure is."""


@cache
def round_sizes(name: str, maximum: int, count: int) -> tuple[int, ...]:
    """Returns ``count`` sizes from 0 to ``maximum``, or every whole figure if there are fewer of those.

    Each size in turn goes into the widest gap, at the roundest figure of that gap's middle half. A gap's width is the difference
    of its ends' square roots (for disk, fourth roots). It uses integers only, so every machine makes the same list.
    """
    times = 2 if name == "disk_bytes" else 1
    sizes = [0, maximum]
    gaps = [_gap(times, 0, maximum)]
    while len(sizes) < min(count, maximum + 1):
        _, low, high = heappop(gaps)
        size = _roundest(ROUND[name], times, low, high)
        sizes.append(size)
        for gap in (_gap(times, low, size), _gap(times, size, high)):
            heappush(gaps, gap)
    return tuple(sorted(sizes))


def _root(figure: int, times: int) -> int:
    """Takes the square root ``times`` times, and returns the result multiplied by 2^30."""
    scaled = figure << (30 << times)
    for _ in range(times):
        scaled = isqrt(scaled)
    return scaled


def _power(root: int, times: int) -> int:
    """Inverts :func:`_root`, rounding down."""
    for _ in range(times):
        root *= root
    return root >> (30 << times)


def _gap(times: int, low: int, high: int) -> tuple[int, int, int]:
    """Returns a gap's entry for a heap: the widest comes first, and gaps with nothing between come last."""
    return _root(low, times) - _root(high, times) if high - low > 1 else 1, low, high


def _roundest(steps: tuple[int, ...], times: int, low: int, high: int) -> int:
    """Returns the roundest figure in the middle half of the gap. Among equally round ones, it is the nearest to the middle."""
    near = _root(low, times)
    far = _root(high, times)
    first, middle, last = (_power((near * (4 - part) + far * part) // 4, times) for part in (1, 2, 3))
    first = max(first, low + 1)
    last = min(last, high - 1)
    for step in reversed(steps):
        below = middle // step * step
        above = -(-middle // step) * step
        candidates = [figure for figure in (below, above) if first <= figure <= last]
        if candidates:
            return min(candidates, key=lambda figure: abs(figure - middle))
    return min(max(middle, low + 1), high - 1)
