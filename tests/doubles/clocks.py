"""The two clocks of the tests: one that a test moves, and one that follows the event loop."""

import asyncio
from dataclasses import dataclass

START_S = 1_700_000_000.0
"""Both clocks start at this Unix time, unless a test names another."""


@dataclass(slots=True)
class HandClock:
    """Stands still until the test sets ``time_s``, which is both its wall time and its monotonic time."""

    time_s: float = START_S
    step_s: float = 0.0
    """Every reading moves the clock this far first."""

    def now_s(self) -> float:
        return self.monotonic_s()

    def monotonic_s(self) -> float:
        self.time_s += self.step_s
        return self.time_s


@dataclass(slots=True)
class LoopClock:
    """Follows the running event loop, whose time is virtual in a test that is marked ``looptime``."""

    start_s: float = START_S
    """The wall time when the loop's time is 0. A test changes it to set the wall clock forward or back."""

    def now_s(self) -> float:
        return self.start_s + self.monotonic_s()

    def monotonic_s(self) -> float:
        return asyncio.get_running_loop().time()
