"""A loop of the node is a work queue with one key: it runs after every change, never twice at once, and again when it failed."""

import asyncio
import math
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import KW_ONLY, dataclass

from veil.base.concurrency.loops import RETRY_FIRST_S, RETRY_MAX_S, on_beat
from veil.base.concurrency.work_queue import RetryPauses, WorkQueue
from veil.errors import ChainStands

RETRY = RetryPauses(RETRY_FIRST_S, RETRY_MAX_S, firm=True)
"""The pauses after a failed pass.

:meth:`LevelLoop.poke` does not shorten them: many changes poke a loop, and hardly any of them mends its failure.
"""

REST_FACTOR = 10
REST_MAX_S = 1.0
"""A loop that rests does so for REST_FACTOR times as long as its pass took, up to this: passes get longer with the number of
objects, and on a machine that has more urgent work."""

IDLE_S = 10.0
"""The period of a loop that only looks after this node's replicas, while none of them is unfinished."""

Work = Callable[[], Awaitable[None]]


@dataclass(frozen=True, slots=True)
class Periodic:
    """Describes a :class:`LevelLoop`, and what wakes it between its periods. ``name`` is its name in the log."""

    name: str
    work: Work
    period_s: float
    _: KW_ONLY
    rest_s: float = 0.0
    idle_s: float = 0.0
    """The longer period of an idle node (:mod:`veil.node.conditions.idling`), for a loop that then has nothing urgent to do."""
    needs_chain: bool = False
    """True if the loop waits until the chain has been read, and while the node fetches ledgers after an absence.

    Until then, an object that the projection lacks may only be unread.
    """
    removes: bool = False
    """True if the loop removes data or keys that the projection does not name.

    Each pass then needs :meth:`veil.node.channel.ChannelSwitch.complete_view`, which asks other members: give it a long period.
    """
    all_signers: bool = False
    """True if it removes the only copy of something, so that its view also waits for a minority of silent signers."""
    woken_by_kinds: tuple[str, ...] = ()
    """Every change of an object of these kinds wakes it."""
    woken_by_registry: bool = False
    woken_by_mesh: bool = False
    """True if a change of a member's state, or of what the member says of itself, wakes it."""


class LevelLoop:
    """Calls ``work`` at the start, after :meth:`poke`, and every ``period_s`` without one.

    With ``rest_s`` the loop rests at least so long after each pass, and all pokes meanwhile make one pass. That is for loops that
    no replica's start waits for. The first poke after a quiet time is followed at once. ``least_period_s`` can lengthen
    the next period.
    """

    def __init__(
        self,
        name: str,
        work: Work,
        *,
        period_s: float = 30.0,
        rest_s: float = 0.0,
        least_period_s: Callable[[], float] = lambda: 0.0,
    ) -> None:
        self.name = name
        self._work = work
        self._period_s = period_s
        self._least_period_s = least_period_s
        self._rest_s = rest_s
        self._rested_s = -math.inf
        """When the rest after the last pass ends, by the event loop's clock."""
        self._is_due = False
        """True while a pass waits for the end of the rest."""
        self._queue = WorkQueue("loop", self._run_pass, retry=RETRY)

    def poke(self) -> None:
        """Reports that something has changed."""
        if not self._is_due:
            self._queue.add(self.name)

    async def _run_pass(self, _: str) -> float:
        clock = asyncio.get_running_loop()
        began_s = clock.time()
        if began_s < self._rested_s and not self._is_due:
            self._is_due = True
            return self._rested_s - began_s
        self._is_due = False
        with suppress(ChainStands):  # no fault: a condition reports it, and a pause would hold up the loop's other work
            await self._work()
        if self._rest_s:
            ended_s = clock.time()
            self._rested_s = ended_s + max(self._rest_s, min(REST_FACTOR * (ended_s - began_s), REST_MAX_S))
        return on_beat(max(self._period_s, self._least_period_s()))

    async def run(self) -> None:
        """Runs until it is cancelled."""
        self._queue.add(self.name)
        self._queue.start()
        try:
            await asyncio.Event().wait()
        finally:
            await self._queue.close()
