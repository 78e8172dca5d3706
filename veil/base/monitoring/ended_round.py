"""Describes a finished placement round, which :mod:`veil.base.monitoring.traces` hands to :mod:`veil.base.monitoring.spans`."""

from collections.abc import Mapping
from typing import NamedTuple


class EndedRound(NamedTuple):
    """Describes a round that has just ended for this node. It has no resource figures, and names no other member."""

    round: bytes
    role: str
    """This node's role in the round: ``coordinator``, or ``member`` of the committee."""
    took_s: float
    steps_ms: Mapping[str, int]
    """For each step, the time from the round's beginning to the step's end."""
    facts: Mapping[str, str | int]
