"""Defines what the shape ``pairs`` means, in clear, and the strict order that it has in common with ranks of few candidates."""

from collections.abc import Sequence

from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL

RANKED_FINER = (0, 1, 2, 2, 3, 3)
"""A strict order maps the finer levels 0 to 5 to these, which keeps the better ones apart."""


def places(count: int) -> list[tuple[int, int]]:
    """Returns the earlier and the later place of every pair, in the order of a result's bits."""
    return [(place, place + step) for step in range(1, count) for place in range(count - step)]


def pairs(scores: Sequence[int], finer: Sequence[int] | None = None) -> list[int]:
    """Returns for each pair whether its later candidate goes first, then a bit for each candidate that does not fit."""
    ranks = strict_ranks(scores, finer)
    outcomes = [int(ranks[later] < ranks[earlier]) for earlier, later in places(len(scores))]
    return [*outcomes, *(int(value >= INFEASIBLE_LEVEL) for value in scores)]


def strict_ranks(scores: Sequence[int], finer: Sequence[int] | None) -> list[int]:
    """Ranks by score, then by what is kept of the finer level, then by position; candidates that do not fit by position alone."""
    count = len(scores)
    kept = [0 if finer is None or score >= INFEASIBLE_LEVEL else RANKED_FINER[finer[place]] for place, score in enumerate(scores)]
    order = sorted(range(count), key=lambda place: (scores[place], kept[place], place))
    return [order.index(place) for place in range(count)]
