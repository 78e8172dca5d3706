"""Reads a Workload's ``spec.strategy``, which says how one generation follows another.

The figures have Kubernetes' names and meanings; the defaults favour availability: nothing that serves is removed before its
successor is ready.
"""

from dataclasses import dataclass
from enum import StrEnum
from typing import Any

DEFAULT_SURGE_PERCENT = 25
"""The default is that of Kubernetes' Deployment, and is rounded up: at least one."""


class StrategyType(StrEnum):
    ROLLING_UPDATE = "RollingUpdate"
    RECREATE = "Recreate"


@dataclass(frozen=True, slots=True, kw_only=True)
class Strategy:
    """``max_surge`` replicas may exist over the desired number, ``max_unavailable`` may be missing, while rolling."""

    type: StrategyType = StrategyType.ROLLING_UPDATE
    max_surge: int = 1
    max_unavailable: int = 0

    def __post_init__(self) -> None:
        if self.max_surge < 0 or self.max_unavailable < 0:
            raise ValueError("maxSurge and maxUnavailable must not be negative")
        if self.type is StrategyType.ROLLING_UPDATE and self.max_surge == self.max_unavailable == 0:
            raise ValueError("maxSurge and maxUnavailable must not both be 0")


def strategy_of(spec: dict[str, Any]) -> Strategy:
    """Returns the strategy of a validated Workload ``spec``; what is absent has its default."""
    section = spec.get("strategy") or {}
    replicas = int(spec.get("replicas", 1))
    kind = StrategyType(section.get("type", StrategyType.ROLLING_UPDATE))
    unavailable = figure_of(section.get("maxUnavailable", 0), replicas, round_up=False)
    surge = figure_of(section.get("maxSurge", f"{DEFAULT_SURGE_PERCENT}%"), replicas, round_up=True)
    if surge == unavailable == 0:
        unavailable = 1  # percentages may round to 0; Kubernetes moves on with one unavailable, too
    return Strategy(type=kind, max_surge=surge, max_unavailable=unavailable)


def figure_of(value: int | str, replicas: int, *, round_up: bool) -> int:
    """Returns a number as it is, or a percentage of ``replicas``."""
    if isinstance(value, int):
        return value
    scaled = int(value.removesuffix("%")) * replicas
    return -(-scaled // 100) if round_up else scaled // 100
