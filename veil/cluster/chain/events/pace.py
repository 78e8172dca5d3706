"""Decides when a reader polls for the next block: once when a block is due, and more often while a write is expected.

A poll (a *look*) costs this node and the endpoint the same whether it finds a block or not, and providers charge for it. Most
chains make a block every so many seconds, so the reader knows when the next one can be seen. It polls a little earlier each time,
until one poll is too early. A caller that is about to write, has just written, or has heard that another node writes, calls
:meth:`PollPace.expect`.

A chain whose blocks come within SHORT_S, or irregularly, is polled with even pauses instead. They are short on this machine,
where no provider counts polls. An endpoint that announces its blocks (:mod:`veil.cluster.chain.events.new_heads`) is polled when
it does so, and seldom otherwise.
"""

import asyncio
import logging
import statistics
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass

from veil.base.types import Clock, SystemClock

logger = logging.getLogger(__name__)

POLL_S = 0.05
"""How long the pause between polls is while something is expected, on a chain that mines at once."""

IDLE_POLLS = 8
"""How many times longer the pause is while nothing is expected: an unannounced block is seen within half a second."""

ANNOUNCED_IDLE_S = 1.5
"""How long the pause is at least while the endpoint announces its blocks. No endpoint announces that it has gone back."""

FAR_POLL_S = 0.25
FAR_IDLE_S = 3.0
"""These replace the pauses above for an endpoint on another machine, whose owner may count calls."""

SHORT_S = 2.0
"""Blocks that come faster are not waited for one by one."""

LOOKS_A_BLOCK = 20
"""How often a slow chain is polled in one block time while something is expected and its block is due, or could come at any time.
"""

LATE_LOOKS_A_BLOCK = 8
"""How often a chain is polled in one block time while nothing is expected and a block is overdue. The pauses grow."""

EARLIER_SHARE = 0.01
"""How much earlier than the last time a block is polled for, as a share of the block time."""

BLOCK_TIME_MAX_S = 12.0
"""A chain that is silent for longer than Ethereum's block time is polled as if it had that block time."""

EXPECTED_S = 3.0
"""How long a call of :meth:`PollPace.expect` lasts; two block times if that is longer."""

GAPS_KEPT = 15
"""The median of so many gaps between blocks counts as the chain's block time."""

REGULAR_SHARE = 0.9
REGULAR_SHARE_FAR = 0.5
"""A chain has a rhythm if this share of its blocks come after the same time, to a second.

A local chain needs the higher share: polls cost nothing there, and a block that comes out of turn would be seen late.
"""


@dataclass(frozen=True, slots=True)
class PollIntervals:
    """Says how often a client asks its endpoints."""

    poll_s: float = POLL_S
    """How long the pause between two polls is at least."""
    idle_s: float = 0
    """How long the pause is at least while nothing is expected. With 0 it follows from the chain's block time."""
    compare_s: float = 0
    """How long the pause between two comparisons of the endpoints is. With 0 the client chooses it."""


class PollPace:
    """Times the polls of one chain.

    ``poll_s`` is the shortest pause. ``idle_s`` is the shortest while nothing is expected; with 0 it follows from the chain.
    """

    def __init__(self, poll_s: float = POLL_S, idle_s: float = 0, *, far: bool = False, clock: Clock | None = None) -> None:
        self._far = far
        self._poll_s = max(poll_s, FAR_POLL_S) if far else poll_s
        self._idle_s = idle_s
        self._even_s = idle_s or (FAR_IDLE_S if far else poll_s * IDLE_POLLS)
        """How long the pause between polls is for a chain whose blocks are not waited for."""
        self._clock = clock or SystemClock()
        self._said = asyncio.Event()
        self._new_block = asyncio.Event()
        self._expecting_until_s = float("-inf")
        self._newest: tuple[int, int] | None = None
        self._gaps_s: deque[float] = deque(maxlen=GAPS_KEPT)
        self._delay_s: float | None = None
        """How long after its timestamp (by the chain's clock) a block can be seen; None while that is not known."""
        self._subscriptions = 0
        self._announced: int | None = None
        """The block that was announced last, until a poll has seen it."""
        self.looked_s = self._clock.monotonic_s()
        """When the chain was last seen, with a new block or without."""

    def expect(self, reason: str) -> None:
        """Polls at once, and often for a while: something is about to be on the chain, or is there already.

        An endpoint that announces its blocks is waited for instead.
        """
        now = self._clock.monotonic_s()
        if now >= self._expecting_until_s:
            logger.debug("polling the chain more often: %s", reason)
        self._expecting_until_s = now + max(EXPECTED_S, 2 * self._block_time_s)
        if not self._is_told:
            self._said.set()

    @property
    def wants_announcements(self) -> bool:
        """True unless polls are rationed: by a provider, or by an operator who has set their pause."""
        return not self._far and not self._idle_s

    @contextmanager
    def announcements(self) -> Iterator[None]:
        """Marks the time in which the endpoint announces its blocks. A poll at its start and end finds unannounced blocks."""
        self._subscriptions += 1
        self._said.set()
        try:
            yield
        finally:
            self._subscriptions -= 1
            self._announced = None
            self._said.set()

    def announce(self, number: int) -> None:
        """Polls at once for block ``number``, unless the last poll has seen it."""
        self._new_block.set()
        self._new_block.clear()
        if self._newest is None or number != self._newest[0]:
            self._announced = number
            self._said.set()

    async def until_announced(self, at_most_s: float) -> None:
        """Returns when the endpoint announces its next block, or after ``at_most_s``."""
        with suppress(TimeoutError):
            async with asyncio.timeout(at_most_s):
                await self._new_block.wait()

    @property
    def _is_told(self) -> bool:
        """True if the endpoint announces its blocks, and a poll has seen the last one that it announced."""
        return bool(self._subscriptions) and self._announced is None

    @property
    def expecting(self) -> bool:
        return self._clock.monotonic_s() < self._expecting_until_s

    def saw(self, number: int, timestamp_s: int) -> None:
        """Notes the newest block that a poll found, whether it is new or not."""
        now = self._clock.monotonic_s()
        before_s = self.looked_s
        self.looked_s = now
        if self._announced is not None and number >= self._announced:
            self._announced = None
        if self._newest is None or number < self._newest[0]:
            self._newest = (number, timestamp_s)
        if number == self._newest[0]:
            return
        self._gaps_s.append((timestamp_s - self._newest[1]) / (number - self._newest[0]))
        self._newest = (number, timestamp_s)
        block_s = self._block_time_s
        if now - before_s <= 1.5 * block_s / LATE_LOOKS_A_BLOCK:
            self._delay_s = now - timestamp_s  # it was not there a moment ago
        elif self._delay_s is not None:
            self._delay_s = min(self._delay_s, now - timestamp_s) - block_s * EARLIER_SHARE

    @property
    def knows_the_chain(self) -> bool:
        """True once the pace has seen how often blocks come."""
        return bool(self._gaps_s)

    @property
    def is_slow(self) -> bool:
        """True if the chain's blocks are waited for one by one."""
        return self._block_time_s >= SHORT_S

    @property
    def _block_time_s(self) -> float:
        """Returns the block time; 0 if it is unknown, or a local chain has no rhythm: its next block can come at once."""
        if not self._gaps_s or not (self._far or self._is_regular):
            return 0.0
        return min(statistics.median(self._gaps_s), BLOCK_TIME_MAX_S)

    @property
    def _is_regular(self) -> bool:
        block_s = statistics.median(self._gaps_s)
        share = REGULAR_SHARE_FAR if self._far else REGULAR_SHARE
        return sum(abs(gap - block_s) < 1 for gap in self._gaps_s) >= share * len(self._gaps_s)

    @property
    def pause_s(self) -> float:
        """Returns the time until the next poll, unless :meth:`expect` or :meth:`announce` is called before."""
        return max(ANNOUNCED_IDLE_S if self._is_told else 0.0, self._unannounced_pause_s)

    @property
    def _unannounced_pause_s(self) -> float:
        block_s = self._block_time_s
        if self.expecting:
            often_s = max(self._poll_s, block_s / LOOKS_A_BLOCK)
            return max(often_s, -(self._late_s or 0.0))
        if not self.is_slow:
            return self._even_s
        if not self._is_regular:
            return max(self._even_s, block_s)
        late_s = self._late_s
        least_s = block_s / LATE_LOOKS_A_BLOCK
        pause_s = least_s if late_s is None else -late_s if late_s < 0 else min(max(late_s, least_s), block_s)
        return max(self._idle_s, pause_s)

    @property
    def _late_s(self) -> float | None:
        """How long the next block is overdue; negative before it is due, and None if that is not known."""
        if self._newest is None or self._delay_s is None or not (self.is_slow and self._is_regular):
            return None
        return self._clock.monotonic_s() - (self._newest[1] + self._block_time_s + self._delay_s)

    async def pause(self) -> None:
        """Returns when it is time for the next poll."""
        with suppress(TimeoutError):
            async with asyncio.timeout(self.pause_s):
                await self._said.wait()
        self._said.clear()
