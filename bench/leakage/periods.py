"""Measures whether rounding in time would hide changes of load: a node offers freed room only when the next period begins.

In between it offers the least that it has had free. The observer always knows the offered memory to the byte.
"""

from dataclasses import dataclass

import numpy as np

from bench.leakage.model import MEMORY, SETTLED
from bench.packing.load import Floats, History, Ints
from bench.packing.policies import Encoded
from bench.packing.sim import simulate
from veil.secrecy.fhe.encoding import default_encoding

PERIODS = (1, 32, 128, 512)
"""In workloads that arrive in the cluster. The first means no rounding."""


@dataclass(frozen=True, kw_only=True)
class PeriodFigures:
    """Holds gain and price of one period. The net change over a period always shows."""

    ends_per_period: float
    """How many replicas end on one node."""
    starts_seen_pct: float
    """How many starts lower the offer at once."""
    ends_seen_pct: float
    """How many ends are the only change that the next period's offer adds, and so show their exact size."""
    less_placed_pct: float


class _Rounded(Encoded):
    def __init__(self, past: History, period: int) -> None:
        super().__init__(past, default_encoding(), 0, fallback=True)
        self._period, self._offered = period, past.capacity
        self.memory: list[Ints] = []

    def keys(self, step: int, free: Ints) -> Floats:
        self._offered = np.minimum(self._offered, free) if step % self._period else free.copy()
        self.memory.append(np.stack([free[MEMORY], self._offered[MEMORY]]).reshape(2, -1))
        return super().keys(step, self._offered)


def measure_periods(past: History, periods: tuple[int, ...] = PERIODS, settled: int = SETTLED) -> dict[int, PeriodFigures]:
    """Returns the figures by period, from the arrival ``settled`` on. The price is against the first period."""
    found, placed = {}, []
    for period in periods:
        policy = _Rounded(past, period)
        placed.append(float(simulate(past, policy).accepted.mean()))
        free, offered = np.diff(policy.memory, axis=0).swapaxes(0, 1)
        steps = np.arange(settled, len(free) // period * period)
        change, at_once, later = free[steps], offered[steps], offered[(steps // period + 1) * period - 1]
        found[period] = PeriodFigures(
            ends_per_period=float((change > 0).mean()) * period,
            starts_seen_pct=100 * float((at_once < 0)[change < 0].mean()),
            ends_seen_pct=100 * float((later == change)[change > 0].mean()),
            less_placed_pct=100 * (1 - placed[-1] / placed[0]),
        )
    return found
