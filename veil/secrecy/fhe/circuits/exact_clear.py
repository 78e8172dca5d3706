"""Computes on plain numbers what the circuits of :mod:`.exact` compute encrypted. ``drawn`` is their secret tie-breaker."""

from collections.abc import Sequence

from veil.secrecy.fhe.circuits import top_clear
from veil.secrecy.fhe.circuits.spec import SKIPPED_MAX
from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL


def choose(scores: Sequence[int], drawn: int) -> list[int]:
    """Returns one mark, for the winner of a tournament, then "none fits". Each stage breaks its ties by one bit of ``drawn``."""
    field = list(range(len(scores)))
    while half := len(field) // 2:
        drawn, coin = divmod(drawn, 2)
        pairs = zip(field[:half], field[half : 2 * half], strict=True)
        field = [left if scores[left] + coin <= scores[right] else right for left, right in pairs] + field[2 * half :]
    return [int(place in field) for place in range(len(scores))] + [int(min(scores) >= INFEASIBLE_LEVEL)]


def top(scores: Sequence[int], marks: int, drawn: int) -> list[int]:
    """Returns the bits of a ``top`` with only ``marks`` of its marks: it skips up to SKIPPED_MAX, while enough are left."""
    *bits, none_fits = top_clear.top(scores, marks)
    best = [place for place, bit in enumerate(bits) if bit]
    kept = best[: marks + drawn % (SKIPPED_MAX + 1)][-marks:]
    return [int(place in kept) for place in range(len(scores))] + [none_fits]
