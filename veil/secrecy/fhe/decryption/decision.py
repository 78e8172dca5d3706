"""Reads the bits of an opened result as the places of candidates, best first: they are offered work in that order.

A result's length tells the places of its circuit, which may be more than there are candidates.
"""

from collections.abc import Sequence

from veil.secrecy.fhe.circuits import pairs_clear
from veil.secrecy.fhe.circuits.spec import CANDIDATES_MAX, CLASSES_MIN, OPENED_PAIRS_MAX, PAIRS_MAX, CircuitSpec, Shape, rank_bits

_SIZES: dict[Shape, tuple[int, ...]] = {
    "pairs": tuple(range(2, OPENED_PAIRS_MAX + 1)),
    "rank": (*range(2, PAIRS_MAX + 1), *range(CLASSES_MIN, CANDIDATES_MAX + 1)),
}
_PLACES = {(shape, CircuitSpec("default", shape, size).result_bits): size for shape, sizes in _SIZES.items() for size in sizes}
"""Maps a shape and a result's length to the number of places in its circuit."""


def order_of(shape: Shape, bits: Sequence[int], candidates: int) -> list[int]:
    """Returns places (from 0) best first; none when no candidate fits, or when ``bits`` are no result for so many candidates.

    ``choose``, ``top``: each candidate that is marked, by position. ``pairs`` and ``rank``: every candidate that fits, in order.
    """
    if shape in ("choose", "top"):
        if len(bits) <= candidates or bits[-1] != 0:
            return []
        return [place for place in range(candidates) if bits[place] == 1]
    places = _PLACES.get((shape, len(bits)), 0)
    if places < max(1, candidates):
        return []
    ranks = _beaten(bits, places) if shape == "pairs" else _ranks(bits, places)
    misfits = bits[-places:]
    return sorted((place for place in range(candidates) if misfits[place] == 0), key=ranks.__getitem__)


def _beaten(bits: Sequence[int], places: int) -> list[int]:
    """Returns for each candidate how many others beat it."""
    beaten = [0] * places
    for (earlier, later), later_first in zip(pairs_clear.places(places), bits, strict=False):
        beaten[earlier if later_first else later] += 1
    return beaten


def _ranks(bits: Sequence[int], places: int) -> list[int]:
    """Returns each candidate's rank from its digits, or its class."""
    planes = [bits[start : start + places] for start in range(0, places * rank_bits(places), places)]
    if places <= PAIRS_MAX:
        return [sum(plane[place] << digit for digit, plane in enumerate(planes)) for place in range(places)]
    return [next((index for index, plane in enumerate(planes) if plane[place]), len(planes)) for place in range(places)]
