"""The node keeps its projection up with the chain, and says so when it cannot.

:mod:`veil.cluster.chain.events.informer` waits for an unreachable chain without an error. Some chains make no blocks while there
are no transactions, so the time of the endpoint's last answer tells an idle chain from an unreachable one.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable

from veil.base.monitoring import metrics
from veil.base.types import Clock
from veil.cluster.chain.events.history import keep_up
from veil.cluster.chain.ports import BlockEvents, Chain
from veil.cluster.chain.standstill import Standstill
from veil.errors import VeilError
from veil.model.store.projection import Projection

log = logging.getLogger(__name__)

FOLLOW_RETRY_S = 2.0
CATCH_UP_POLL_S = 0.1
CATCH_UP_RETRY_S = 2.0
REACH_HEAD_S = 5.0

SILENCE_MAX_S = 60.0
"""How long the chain may go unread before the node reports that its objects may be outdated: five of Ethereum's slots."""

CLOCK_OFF_MAX_S = 120
"""How far this node's clock may differ from the timestamp of a new block.

Blocks carry the time at which they were proposed, and a development chain that mines at once runs ahead for a moment.
Certificates, rounds and leases tolerate a few minutes.
"""

STEADY_S = 10.0
"""Old blocks count against this node's clock only if they come at least this far apart, and their ages differ by less.

The ages of blocks that a machine fetches after an absence shrink, and a block that ends a standstill may be the only old one.
"""


class ChainFollower:
    """Keeps ``projection`` up to date with ``chain``. :meth:`run` and :meth:`catch_up` never raise a VeilError.

    ``on_block`` is given each block with events once the projection has it.
    """

    def __init__(
        self,
        chain: Chain,
        projection: Projection,
        clock: Clock,
        on_block: Callable[[BlockEvents], None] = lambda block: None,
    ) -> None:
        self._chain = chain
        self._projection = projection
        self._clock = clock
        self._on_block = on_block
        self.error: VeilError | None = None
        self._last_block_s = clock.monotonic_s()
        self._tip = projection.tip()
        self._steady: tuple[float, float] | None = None
        """How far the blocks' timestamps are ahead of the monotonic clock when they come, and since when that is so."""
        self.is_chain_live: Callable[[], bool] = lambda: False
        self.last_read_failure: Callable[[], str] = str
        """Says why the last look at the chain failed, long before that is a :attr:`problem`; empty if it did not."""
        self.caught_up = False
        """True once the projection has reached the chain's head. Until then, an object that it lacks may only be unread."""

    @property
    def standstill(self) -> Standstill | None:
        """Returns the chain's standstill once the projection has all that came before it; None while blocks come."""
        return self._chain.standstill if self.caught_up else None

    @property
    def is_live(self) -> bool:
        """True if the projection is known to be current without a recent block. Only the members' chain can show that."""
        return self.caught_up and self.is_chain_live()

    @property
    def problem(self) -> str:
        """Returns what keeps the projection from being the chain's present state; empty for nothing."""
        if self.error:
            return f"{self.error.reason}: {self.error.message}"
        if not self.caught_up:
            return "reading the chain"
        silent_s = self._clock.monotonic_s() - max(self._last_block_s, self._chain.looked_s)
        return (
            f"the chain was not read for {SILENCE_MAX_S:.0f} s: check that the RPC endpoint answers"
            if silent_s > SILENCE_MAX_S
            else ""
        )

    @property
    def clock_problem(self) -> str:
        """Returns how this node's clock differs from the chain's; empty if they agree, or while there is a :attr:`problem`."""
        if self.problem or self._steady is None:
            return ""
        lead_s, since_s = self._steady
        ahead_s = lead_s + self._clock.monotonic_s() - self._clock.now_s()
        if ahead_s > CLOCK_OFF_MAX_S:
            return f"blocks are dated over {CLOCK_OFF_MAX_S} s in the future: this node's clock is behind"
        if ahead_s < -CLOCK_OFF_MAX_S and self._last_block_s - since_s >= STEADY_S:
            return f"new blocks are over {CLOCK_OFF_MAX_S} s old: this node's clock is ahead, or the RPC endpoint lags"
        return ""

    async def run(self) -> None:
        """Follows the chain for ever. A chain that contradicts itself is shown as the problem, until blocks come again."""
        unsubscribe = self._projection.subscribe(self._on_projection_change)
        try:
            while True:
                try:
                    await keep_up(self._chain, self._projection, self._on_block)
                except VeilError as error:
                    self.error = error
                    log.error("following the chain: %s", self.problem)
                await asyncio.sleep(FOLLOW_RETRY_S)
        finally:
            unsubscribe()

    async def catch_up(self, read_ahead: Callable[[], Awaitable[None]] | None = None) -> None:
        """Returns once :attr:`caught_up` is true. ``read_ahead`` first fetches the state channel's updates."""
        while not self.caught_up:
            try:
                head = await self._chain.head()
            except VeilError as error:
                log.warning("the chain's head cannot be read: %s: %s", error.reason, error.message)
                await asyncio.sleep(CATCH_UP_RETRY_S)
                continue
            is_read = self._projection.head()[0] >= head.rv
            if is_read and read_ahead is not None:
                await read_ahead()
            self.caught_up = is_read
            if not self.caught_up:
                await asyncio.sleep(CATCH_UP_POLL_S)
        log.info("this node has caught up with the chain")

    async def reach_head(self) -> bool:
        """True if the projection has, within REACH_HEAD_S, all events that the endpoint has, and nothing shows that it lags."""
        known_rv = self._projection.head()[0]
        try:
            head = await self._chain.head()
            await self._projection.wait_until(lambda: self._projection.head()[0] >= head.rv, REACH_HEAD_S)
        except VeilError as error:
            log.debug("the projection may lack events: %s", error.message)
            return False
        return head.rv >= known_rv and not (self.problem or self.clock_problem or self.last_read_failure())

    def _on_projection_change(self) -> None:
        """Notes the arrival of a new block, and ignores other changes of the projection."""
        if (tip := self._projection.tip()) == self._tip:
            return
        self._tip = tip
        self.error = None
        self._last_block_s = self._clock.monotonic_s()
        if tip is not None:
            metrics.APPLIED_BLOCK.set(tip.timestamp_s)
            lead_s = tip.timestamp_s - self._last_block_s
            if self._steady is None or abs(lead_s - self._steady[0]) >= STEADY_S:
                self._steady = lead_s, self._last_block_s
