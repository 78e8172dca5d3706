"""The state channel is switched on while the cluster's policy names a contract for it (:mod:`veil.channel`).

While it is off nothing of it is there, and objects are written to the chain as ever. A cluster that gives its channel up gets
everything that was ahead of the chain onto it first: until then home nodes are busy with that, and nothing new is certified.
"""

import asyncio
import logging
from collections.abc import Callable
from functools import lru_cache
from pathlib import Path

from veil.chain.ports import Objects
from veil.channel.channel import Channel
from veil.node.loop import LevelLoop
from veil.store.projection import Projection
from veil.types import Address, Generation, ObjectId
from veil.wire.policy import names_channel, read_policy

log = logging.getLogger(__name__)

SYNC_S = 10.0
"""Between comparisons with another member: each finds what was missed when updates were spread."""

NEW_S = 0.5
"""The same while the node has a new journal, and signs nothing."""

ANCHOR_S = 30.0
SETTLE_S = 15.0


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

    def _is_ahead(self) -> bool:
        return bool(self._projection.objects_ahead() or self._projection.objects_behind())

    def _left_over(self) -> str:
        """The contract of a channel that was given up while this node was not there to see the end of it."""
        if self._caught_up():
            return ""
        return next((path.stem.partition("-")[2] for path in self._directory.glob("channel-0x*.db")), "")

    def _begin(self, address: Address) -> Channel:
        channel = self._make(self._directory / f"channel-{address}.db", address)
        loops = (
            LevelLoop("ledgers of the channel", lambda: self._sync(channel), period_s=SYNC_S),
            LevelLoop("anchors of the channel", lambda: self._anchor(channel), period_s=ANCHOR_S),
            LevelLoop("settling the channel", lambda: self._settle(channel), period_s=SETTLE_S),
        )
        self._tasks = [asyncio.create_task(loop.run(), name=loop.name) for loop in loops]
        log.info("the cluster has the state channel %s", address)
        return channel

    def _end(self, channel: Channel) -> None:
        log.info("the state channel %s is fully settled", channel.address)
        channel.ledgers.withdraw()
        task = asyncio.create_task(self._close(channel, self._tasks))
        self._ending.add(task)
        task.add_done_callback(self._ending.discard)
        self._tasks = []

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
        if self._caught_up() and channel.address == self._named():
            await channel.anchoring.sync()

    async def _settle(self, channel: Channel) -> None:
        if self._caught_up() and channel.address != self._named():
            await channel.settle()
            self.look()

    # objects

    async def apply_object(
        self, kind: int, object_id: ObjectId, expected: Generation, envelope: bytes, *, finalizers: int = 0
    ) -> Generation:
        if self._channel is None:
            return await self._chain.apply_object(kind, object_id, expected, envelope, finalizers=finalizers)
        objects = self._channel.writing if self.is_on else self._channel.settling
        return await objects.apply_object(kind, object_id, expected, envelope, finalizers=finalizers)

    async def delete_object(self, kind: int, object_id: ObjectId, expected: Generation) -> None:
        if self._channel is None:
            await self._chain.delete_object(kind, object_id, expected)
            return
        objects = self._channel.writing if self.is_on else self._channel.settling
        await objects.delete_object(kind, object_id, expected)
