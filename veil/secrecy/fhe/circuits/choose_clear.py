"""Defines what the shape ``choose`` means, in clear."""

from collections.abc import Sequence

from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL


def choose(scores: Sequence[int]) -> list[int]:
    """Returns a bit for each candidate, 1 if it has the least score, then "none fits". If none fits, all are marked."""
    best = min(scores)
    return [int(value == best) for value in scores] + [int(best >= INFEASIBLE_LEVEL)]
