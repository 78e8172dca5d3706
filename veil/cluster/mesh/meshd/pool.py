"""Keeps streams to peers open for reuse: a new one costs two round trips, a new connection 30 ms and more.

A stream carries one exchange at a time. After one that went well it goes back to the pool; after anything else it is reset, since
this side does not know how far the other side read.
"""

from collections import defaultdict
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import trio

from veil.base.types import PeerId
from veil.cluster.mesh.meshd.host import Host
from veil.cluster.mesh.meshd.links import PeerLinks
from veil.cluster.mesh.meshd.wire import Wire

STREAMS_PER_PEER_MAX = 16
"""How many exchanges of one protocol run with one peer at a time. Further ones wait, within their deadline."""


class Pool:
    """Keeps the streams of one protocol."""

    def __init__(self, host: Host, links: PeerLinks, protocol: str) -> None:
        self._host = host
        self._links = links
        self._protocol = protocol
        self._idle: defaultdict[PeerId, list[Wire]] = defaultdict(list)
        self._limits: defaultdict[PeerId, trio.CapacityLimiter] = defaultdict(lambda: trio.CapacityLimiter(STREAMS_PER_PEER_MAX))  # noqa: TID251 - one for each member

    def forget(self, peer: PeerId) -> None:
        """Forgets a peer's idle streams, because its connection is gone."""
        self._idle.pop(peer, None)

    @asynccontextmanager
    async def borrow(self, peer: PeerId) -> AsyncIterator[Wire]:
        """Yields a stream to ``peer`` for one exchange, connecting first if need be. Raises MeshUnavailable."""
        limit = self._limits[peer]
        try:
            limit.acquire_nowait()  # saves a turn (veil.cluster.mesh.meshd.turns)
        except trio.WouldBlock:
            await limit.acquire()
        try:
            idle = self._idle[peer]
            while idle and not self._host.is_current(idle[-1]):
                await idle.pop().reset()
            if idle:
                wire = idle.pop()
            else:
                await self._links.connect(peer)
                wire = await self._host.open(peer, self._protocol)
            try:
                yield wire
            except BaseException:
                await wire.reset()
                raise
            if self._host.connected(peer):
                self._idle[peer].append(wire)
        finally:
            limit.release()
