"""Retries failed work after a pause that grows: :class:`Backoff` says how long, and :func:`restart_on_error` restarts a task.

:func:`restart_on_error` is for work that runs without end, such as reading a stream. Work that looks at a state, does what is
missing and returns belongs in a :class:`veil.base.concurrency.work_queue.WorkQueue`. One operation is retried by
:mod:`veil.base.concurrency.retries`.

A task that ends by an unforeseen error leaves a node that looks alive and does not do its work. A task that restarts at once
fills the disk with tracebacks. Both :func:`restart_on_error` and the work queue log such an error with ``exc_info``, and the node
reports it as a condition (:mod:`veil.node.conditions.faults`).
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable

from veil.base.types import Random, SystemRandom

log = logging.getLogger(__name__)

RETRY_FIRST_S = 0.2
RETRY_MAX_S = 10.0
SPREAD = (0.8, 1.2)
"""A pause is multiplied by a factor between these two, so that tasks that failed together do not retry together."""

BEAT_S = 0.5
"""Periodic work wakes at multiples of this on the event loop's clock. Waking a process costs more than most such work does."""

_EARLY_S = 0.001
"""How much earlier than its time a timer can fire."""


def on_beat(period_s: float) -> float:
    """Returns ``period_s``, shortened so that the pause ends on a multiple of BEAT_S.

    It takes off at most half. If that is not enough, the pause at least ends closer to a beat.
    """
    if period_s < BEAT_S:
        return period_s
    late_s = (asyncio.get_running_loop().time() + period_s + _EARLY_S) % BEAT_S - _EARLY_S
    return period_s - min(late_s, period_s / 2)


def jittered(pause_s: float, spread: tuple[float, float], random: Random) -> float:
    """Returns ``pause_s`` times a random factor within ``spread``."""
    least, most = spread
    return pause_s * (least + (most - least) * int.from_bytes(random.bytes(2), "big") / 0xFFFF)


class Backoff:
    """Computes pauses that double from ``first_s`` to ``most_s`` for as long as the attempts fail."""

    def __init__(
        self,
        first_s: float = RETRY_FIRST_S,
        most_s: float = RETRY_MAX_S,
        *,
        spread: tuple[float, float] = SPREAD,
        random: Random | None = None,
    ) -> None:
        self.failures = 0
        self._first_s = first_s
        self._most_s = most_s
        self._spread = spread
        self._random = random or SystemRandom()

    def reset(self) -> None:
        self.failures = 0

    def failed(self) -> float:
        """Counts a failure and returns how long to wait now."""
        self.failures += 1
        return jittered(min(self._most_s, self._first_s * 2.0 ** min(self.failures - 1, 16)), self._spread, self._random)


async def restart_on_error(name: str, work: Callable[[], Awaitable[None]]) -> None:
    """Runs ``work()``, and again whenever it raises. Returns when it returns."""
    backoff = Backoff()
    loop = asyncio.get_running_loop()
    while True:
        began_s = loop.time()
        try:
            await work()
        except Exception as error:
            if loop.time() - began_s > RETRY_MAX_S:
                backoff.reset()
            pause_s = backoff.failed()
            log.error("%s failed (%d times), and continues in %.1f s", name, backoff.failures, pause_s, exc_info=error)
            await asyncio.sleep(pause_s)
        else:
            return
