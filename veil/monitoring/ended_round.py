"""Describes a finished placement round, which :mod:`veil.monitoring.traces` hands to :mod:`veil.monitoring.spans`."""

from collections.abc import Mapping
from typing import NamedTuple


class EndedRound(NamedTuple):
    """A round that ended just now for this node. There is no figure of anybody's in it, and no other member."""

    round: bytes
    role: str
    """``coordinator`` or ``member``, of the committee."""
    took_s: float
    steps_ms: Mapping[str, int]
    """From the beginning to the end of each step."""
    facts: Mapping[str, str | int]
