"""The shape ``top`` marks at least k of the best candidates, in no order, then says "none fits". It takes 3 n + 3 look-ups or so.

Two counts find the set of levels to mark (:mod:`veil.secrecy.fhe.circuits.top_clear`). Each shifts all levels up:

    first  = 3 if k candidates have  level <= 1
    second = 1 if k candidates have  level + first <= 3
    mark   =                         level + first + second <= 4

Every look-up on a level gives 0 or 1 for any ciphertext (:meth:`Numbers.at_most`). An honest level of 15 shifted by 4 passes
the padding bit, and is still among the 16 numbers above 4. A liar adds 0 or 1 to each count, so the other candidates get the
marks that they would get if all liars had the level 0, 1, 2 or 5.

"None fits" is 1 where no candidate is marked *and* nothing was shifted. Liars could make a shift and then stay unmarked, which
would otherwise report a full cluster while honest candidates fit.
"""

from veil.secrecy.fhe.circuits.spec import MARKS_MAX, counted_apart
from veil.secrecy.fhe.circuits.top_clear import LAST_LEVELS
from veil.secrecy.fhe.circuits.torus import Numbers

_BEST, _GOOD, _FAIR, _FITS = LAST_LEVELS


def top(level: Numbers, wanted: int) -> list[Numbers]:
    """Returns the marks, and "none fits". ``wanted`` is k, from 2 to MARKS_MAX."""
    marks, shift = best_levels(level, wanted)
    return [marks, _count(marks, cap=1, beside=shift).at_most(0)]


def best_levels(level: Numbers, wanted: int) -> tuple[Numbers, Numbers]:
    """Returns a bit for each candidate in the smallest set of levels that has ``wanted``, and the sum of both shifts."""
    first = _enough(level.at_most(_GOOD), wanted, weight=_FAIR - _BEST)
    shift = first + _enough((level + first).at_most(_FAIR), wanted, weight=_FITS - _FAIR)
    return (level + shift).at_most(_FITS), shift


def all_that_fit(level: Numbers) -> list[Numbers]:
    """Returns a mark for each candidate that fits, and "none fits"."""
    marks = level.at_most(_FITS)
    return [marks, _count(marks, cap=1).at_most(0)]


def _enough(bits: Numbers, wanted: int, *, weight: int) -> Numbers:
    """Returns ``weight`` if at least ``wanted`` of the bits are 1, else 0."""
    return (-_count(bits, cap=MARKS_MAX) + wanted).at_most(0, weight=weight)


def _count(bits: Numbers, *, cap: int, beside: Numbers | None = None) -> Numbers:
    """Returns how many bits are 1, plus the shift ``beside``. From ``cap`` on, the count may be too low. It is at most 16."""
    total = beside
    start = 0
    for size in counted_apart(len(bits), cap=cap, shifted=beside is not None):
        total = _plus(total, bits[start : start + size]).capped(cap)
        start = start + size
    return _plus(total, bits[start:])


def _plus(total: Numbers | None, bits: Numbers) -> Numbers:
    return bits.sum() if total is None else total + bits.sum()
