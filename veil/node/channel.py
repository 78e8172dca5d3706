"""The state channel is switched on while the cluster's policy names a contract for it (:mod:`veil.channel`).

While it is off nothing of it is there, and objects are written to the chain as ever. A cluster that gives its channel up gets
everything that was ahead of the chain onto it first: until then home nodes are busy with that, and nothing new is certified.
A channel on standby is used only during a standstill (:mod:`veil.channel.standby`).
"""

import asyncio
import logging
from collections.abc import Callable
from functools import lru_cache
from pathlib import Path

from veil.chain.ports import Objects
from veil.channel.channel import Channel
from veil.channel.generations import in_channel, on_chain
from veil.node.loop import LevelLoop
from veil.store.projection import Projection
from veil.store.rows import ObjectRow
from veil.types import Address, Generation, ObjectId
from veil.wire.policy import has_standby_channel, names_channel, read_policy

log = logging.getLogger(__name__)

SYNC_S = 10.0
"""Between comparisons with another member: each finds what was missed when updates were spread."""

NEW_S = 0.5
"""The same while the node has a new journal, and signs nothing."""

ANCHOR_S = 30.0
SETTLE_S = 15.0

LAST_WRITES_S = 2.0
"""How long after a standstill other nodes may still finish writes through the channel."""


@lru_cache(maxsize=2)  # asked for at every change of the chain
def _channel_named(policy: bytes) -> str:
    return read_policy(policy).channel_address if names_channel(policy) else ""


class ChannelSwitch:
    """Writes objects to the channel while there is one, else to the chain. Implements :class:`veil.chain.ports.Objects`.

    ``make`` gives the channel of a contract, with its file.
    """

    def __init__(
        self,
        *,
        directory: Path,
        chain: Objects,
        projection: Projection,
        make: Callable[[Path, Address], Channel],
        caught_up: Callable[[], bool],
    ) -> None:
        self._directory = directory
        self._chain = chain
        self._projection = projection
        self._make = make
        self._caught_up = caught_up
        self._channel: Channel | None = None
        self._tasks: list[asyncio.Task[None]] = []
        self._ending: set[asyncio.Task[None]] = set()
        self._is_looking = False
        self._stood = False
        self._was_apart = True
        self._returning: asyncio.Task[None] | None = None
        """Fetches the ledgers after the node's start, and after each standstill."""
        self._settling: LevelLoop | None = None

    @property
    def is_standby(self) -> bool:
        return self.is_on and has_standby_channel(self._projection.policy())

    @property
    def has_ledgers(self) -> bool:
        """False while this node, after its start, an absence or a standstill that it spent cut off, fetches the ledgers."""
        return not self._was_apart or self._is_current

    @property
    def _is_current(self) -> bool:
        """The same, but also False for a moment after every other standstill."""
        return self._channel is None or not self.is_standby or self._channel.catching_up.has_ledgers.is_set()

    async def catch_up(self) -> None:
        """Returns once :attr:`has_ledgers` is true. The projection must have reached the chain's head."""
        self.look()
        if self._channel is not None and not self._is_current:
            await self._channel.catching_up.after_absence()

    def _named(self) -> str:
        """The contract's address by the cluster's policy; empty for none."""
        return _channel_named(self._projection.policy())

    @property
    def is_on(self) -> bool:
        """True if updates are certified now."""
        return self._channel is not None and self._channel.address == self._named()

    def look(self) -> None:
        """Turns the channel on or off as the policy says, after the chain has moved or when the node begins.

        Costs nothing else.
        """
        if self._is_looking:
            return  # what begins changes the projection, which calls this
        self._is_looking = True
        try:
            self._look()
        finally:
            self._is_looking = False

    def _look(self) -> None:
        named = self._named()
        if self._channel is not None and self._channel.address != named and self._caught_up() and not self._is_ahead():
            self._end(self._channel)
            self._channel = None
        if self._channel is None and (address := named or self._left_over()):
            self._channel = self._begin(Address(address))
        if self._channel is not None and self.is_standby and self._caught_up():
            self._follow_standstill(self._channel)

    def _follow_standstill(self, channel: Channel) -> None:
        has_ended, self._stood = self._stood and not channel.stands(), channel.stands()
        if self._stood:
            self._was_apart = self._was_apart or not channel.hears_majority()
        elif not has_ended and self._is_current:
            self._was_apart = False
        if has_ended or (self._returning is None and not self._is_current):
            self._fetch_ledgers(channel, LAST_WRITES_S if has_ended else 0.0)

    def note_return(self) -> None:
        """Fetches the ledgers after an absence, in which a standstill may have come and gone unseen."""
        if self._channel is not None and self._caught_up():
            self._was_apart = True
            self._fetch_ledgers(self._channel, 0.0)

    def _fetch_ledgers(self, channel: Channel, after_s: float) -> None:
        if self._returning is not None:
            self._returning.cancel()
            self._tasks.remove(self._returning)
        channel.catching_up.has_ledgers.clear()
        self._returning = asyncio.create_task(self._return(channel, after_s))
        self._tasks.append(self._returning)

    async def _return(self, channel: Channel, after_s: float) -> None:
        await asyncio.sleep(after_s)
        await channel.catching_up.after_absence()
        if self._settling is not None:
            self._settling.poke()

    def _is_ahead(self) -> bool:
        unrecorded = self._channel is not None and self._channel.unrecorded()
        return bool(self._projection.objects_ahead() or self._projection.objects_behind() or unrecorded)

    def _left_over(self) -> str:
        """The contract of a channel that was given up while this node was not there to see the end of it."""
        if self._caught_up():
            return ""
        return next((path.stem.partition("-")[2] for path in self._directory.glob("channel-0x*.db")), "")

    def _begin(self, address: Address) -> Channel:
        channel = self._make(self._directory / f"channel-{address}.db", address)
        self._settling = LevelLoop("settling the channel", lambda: self._settle(channel), period_s=SETTLE_S)
        loops = (
            LevelLoop("ledgers of the channel", lambda: self._sync(channel), period_s=SYNC_S),
            LevelLoop("anchors of the channel", lambda: self._anchor(channel), period_s=ANCHOR_S),
            self._settling,
        )
        self._tasks = [asyncio.create_task(loop.run(), name=loop.name) for loop in loops]
        log.info("the cluster has the state channel %s", address)
        return channel

    def _end(self, channel: Channel) -> None:
        log.info("the state channel %s is fully settled", channel.address)
        channel.ledgers.withdraw()
        channel.catching_up.has_ledgers.set()  # writes may wait for it
        task = asyncio.create_task(self._close(channel, self._tasks))
        self._ending.add(task)
        task.add_done_callback(self._ending.discard)
        self._tasks, self._returning = [], None

    async def _close(self, channel: Channel, tasks: list[asyncio.Task[None]]) -> None:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await channel.close()

    async def close(self) -> None:
        await asyncio.gather(*self._ending, return_exceptions=True)
        if self._channel is not None:
            await self._close(self._channel, self._tasks)

    # what comes again and again

    async def _sync(self, channel: Channel) -> None:
        if self._caught_up():
            await channel.sync()
        while channel.is_new:
            await asyncio.sleep(NEW_S)
            if self._caught_up():
                await channel.sync()

    async def _anchor(self, channel: Channel) -> None:
        if self.is_standby and (channel.stands() or not channel.ledgers.all()):
            return
        if self._caught_up() and channel.address == self._named():
            await channel.anchoring.sync()

    async def _settle(self, channel: Channel) -> None:
        self.look()
        if not self._caught_up() or channel.stands() or not self._is_current:
            return
        await channel.record()
        if channel.address != self._named():
            await channel.settle()
            self.look()

    # objects

    async def apply_object(
        self, kind: int, object_id: ObjectId, expected: Generation, envelope: bytes, *, finalizers: int = 0
    ) -> Generation:
        return await self._objects().apply_object(kind, object_id, expected, envelope, finalizers=finalizers)

    async def delete_object(self, kind: int, object_id: ObjectId, expected: Generation) -> None:
        await self._objects().delete_object(kind, object_id, expected)

    def next_generation(self, row: ObjectRow) -> int:
        """Returns the generation that a change of ``row`` is expected to get now."""
        if self._channel is None:
            return row.generation + 1
        if self.is_standby:
            return self._channel.standby.next_generation(row)
        return (in_channel if self.is_on else on_chain)(self._projection.last_generation(row.kind, row.object_id))

    def _objects(self) -> Objects:
        if self._channel is None:
            return self._chain
        if not self.is_standby:
            return self._channel.writing if self.is_on else self._channel.settling
        self.look()
        return self._channel.standby
