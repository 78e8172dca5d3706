"""Defines what the shape ``rank`` means, in clear."""

from collections.abc import Sequence

from veil.secrecy.fhe.circuits.pairs_clear import strict_ranks
from veil.secrecy.fhe.circuits.spec import PAIRS_MAX, RANK_MINIMA, rank_bits
from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL

FAR = INFEASIBLE_LEVEL + 1


def rank(scores: Sequence[int], finer: Sequence[int] | None = None) -> list[int]:
    """Returns the digits of all ranks from the lowest, or each class's marks; then a bit for each candidate that does not fit."""
    parts = _by_pairs(scores, finer) if len(scores) <= PAIRS_MAX else _by_classes(scores, finer)
    return [*parts, *(int(value >= INFEASIBLE_LEVEL) for value in scores)]


def _by_pairs(scores: Sequence[int], finer: Sequence[int] | None) -> list[int]:
    ranks = strict_ranks(scores, finer)
    return [rank >> digit & 1 for digit in range(rank_bits(len(scores))) for rank in ranks]


def _by_classes(scores: Sequence[int], finer: Sequence[int] | None) -> list[int]:
    """Marks each class in turn. Candidates of earlier classes count as farthest, and are marked again when nothing is nearer."""
    if finer is not None:
        best = min(zip(scores, finer, strict=True))
        return [int(pair == best) for pair in zip(scores, finer, strict=True)] + [int(score == best[0]) for score in scores]
    bits = []
    remaining = list(scores)
    for _ in range(RANK_MINIMA):
        above = [value - min(remaining) for value in remaining]
        bits += [int(value == 0) for value in above]
        remaining = [value or FAR for value in above]
    return bits
