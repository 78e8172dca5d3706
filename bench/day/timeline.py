"""Runs actions in the order of virtual time."""

import heapq
from collections.abc import Callable
from itertools import count
from typing import Any

from tests.doubles.clocks import HandClock
from veil.model.store.terms import TERM_S

START_S = 500_000 * TERM_S - 300.0
"""Five minutes before a term ends, so that the shortest run has two."""


class Timeline:
    def __init__(self) -> None:
        self.clock = HandClock(START_S)
        self._queue: list[tuple[float, int, Callable[..., object], tuple[Any, ...]]] = []
        self._numbers = count()

    @property
    def now_s(self) -> float:
        """Returns the seconds since the start."""
        return self.clock.time_s - START_S

    def after(self, delay_s: float, action: Callable[..., object], *arguments: Any) -> None:
        heapq.heappush(self._queue, (self.clock.time_s + delay_s, next(self._numbers), action, arguments))

    def run(self, until_s: float) -> None:
        while self._queue and self._queue[0][0] <= START_S + until_s:
            self.clock.time_s, _, action, arguments = heapq.heappop(self._queue)
            action(*arguments)
        self.clock.time_s = START_S + until_s
