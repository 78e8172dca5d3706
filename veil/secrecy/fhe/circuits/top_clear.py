"""Defines what the shape ``top`` means, in clear."""

from collections.abc import Sequence

from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL

LAST_LEVELS = (0, 1, 3, INFEASIBLE_LEVEL - 1)
"""The marked candidates are those up to one of these levels."""


def top(scores: Sequence[int], marks: int) -> list[int]:
    """Returns a bit for each candidate, then "none fits" (with it, no candidate is marked).

    The marked candidates are those up to the first of LAST_LEVELS that includes ``marks`` candidates, or else all that fit. So
    ties can make more marks than were asked for, and a lack of room fewer.
    """
    last = next((last for last in LAST_LEVELS if sum(score <= last for score in scores) >= marks), LAST_LEVELS[-1])
    return [int(score <= last) for score in scores] + [int(min(scores) >= INFEASIBLE_LEVEL)]
