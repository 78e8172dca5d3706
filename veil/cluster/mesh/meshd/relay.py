"""Relays a connection to a peer that cannot be dialled, through a member that both ends are connected to.

A node behind NAT can dial others, but they cannot dial it. A node that wants to reach it asks a neighbour, which passes the
request on. The node behind NAT then dials the asker, and nothing goes through the neighbour. If that fails too, because both are
behind NAT, the neighbour passes bytes between its streams to the two. Both treat their stream like a new TCP connection, with
Noise from end to end: the neighbour learns who talks with whom, when and how much.
"""

import random
from collections import Counter
from collections.abc import Awaitable, Callable
from typing import Literal

import trio

from veil.base.identity import peer_id_text
from veil.base.types import PeerId
from veil.cluster.mesh.budget import Buckets
from veil.cluster.mesh.meshd.host import Host
from veil.cluster.mesh.meshd.wire import READ_BYTES, Wire
from veil.cluster.mesh.messages import BRING_PROTOCOL, WANTED_PROTOCOL, Bring, ConnectionWanted, RelayAnswer
from veil.errors import DeadlineExceeded, MeshUnavailable, WireInvalid

NEIGHBOURS_ASKED = 3
ANSWER_TIMEOUT_S = 8.0
"""How long a neighbour's answer may take, including the wanted peer's attempt to dial."""

DIAL_BACK_S = 3.0
COMING_S = 2.0
"""How long this node waits for the wanted peer's connection after that peer has reported its dial."""

CIRCUITS_PER_PEER_MAX = 32
"""How many relayed connections one neighbour may have here. In a cluster with more members behind NAT, others relay as well."""

CIRCUITS_MAX = 256
ASKED_BURST = 64
ASKED_PER_S = 2.0
PEERS_MAX = 4096
"""These limit one neighbour's requests: each costs two streams here, and a dial elsewhere."""


class Relay:
    """Asks neighbours for relays, and relays for them. ``dial`` makes a direct connection, or raises MeshUnavailable."""

    def __init__(self, host: Host, rng: random.Random, dial: Callable[[PeerId], Awaitable[None]]) -> None:
        self._host = host
        self._rng = rng
        self._dial = dial
        self._circuits: Counter[PeerId] = Counter()
        self._asked: Buckets[PeerId] = Buckets(ASKED_BURST, ASKED_PER_S, PEERS_MAX, trio.current_time)
        host.serve(BRING_PROTOCOL, self._on_bring)
        host.serve(WANTED_PROTOCOL, self._on_wanted)

    async def bring(self, peer: PeerId) -> None:
        """Returns once ``peer`` is connected. Raises MeshUnavailable when no neighbour that was asked can help."""
        neighbours = [neighbour for neighbour in self._host.neighbours() if neighbour != peer]
        for neighbour in self._rng.sample(neighbours, min(NEIGHBOURS_ASKED, len(neighbours))):
            try:
                with trio.fail_after(ANSWER_TIMEOUT_S):
                    if await self._ask(neighbour, peer):
                        return
            except MeshUnavailable, DeadlineExceeded, WireInvalid, trio.TooSlowError:
                continue  # a neighbour of an older version does not know the question
        raise MeshUnavailable(f"no neighbour is connected to {peer_id_text(peer)}")

    async def _ask(self, neighbour: PeerId, peer: PeerId) -> bool:
        wire = await self._host.open(neighbour, BRING_PROTOCOL)
        try:
            await wire.write(Bring(peer=peer))
            way = (await wire.read_head(RelayAnswer)).kind
            if way == "circuit":
                await self._host.join(peer, wire, dialled=True)
                return True
        except BaseException:
            await wire.reset()
            raise
        await wire.reset()
        if way == "dialled":
            with trio.move_on_after(COMING_S):
                await self._host.until_connected(peer)
        return self._host.connected(peer)

    async def _on_bring(self, wire: Wire) -> None:
        """Serves a neighbour that wants to reach a peer through this node."""
        try:
            with trio.fail_after(ANSWER_TIMEOUT_S):
                wanted = PeerId((await wire.read_head(Bring)).peer)
                if wanted == wire.peer or wanted not in self._host.neighbours() or not self._has_room(wire.peer, wanted):
                    await _finish(wire, "none")
                    return
                other = await self._host.open(wanted, WANTED_PROTOCOL)
            try:
                with trio.fail_after(ANSWER_TIMEOUT_S):
                    await other.write(ConnectionWanted(peer=wire.peer))
                    way = await other.read_head(RelayAnswer)
                    if way.kind != "circuit":
                        await _finish(wire, way.kind)
                        return
                    await wire.write(way)
                await self._pass_on(wire, other)
            finally:
                await other.reset()
        except MeshUnavailable, DeadlineExceeded, WireInvalid, trio.TooSlowError:
            pass  # the asker sees that its stream ends
        await wire.reset()

    def _has_room(self, *peers: PeerId) -> bool:
        busy = any(self._circuits[peer] >= CIRCUITS_PER_PEER_MAX for peer in peers)
        return not busy and self._circuits.total() < 2 * CIRCUITS_MAX and self._asked.take(peers[0])

    async def _pass_on(self, asker: Wire, wanted: Wire) -> None:
        """Passes bytes until either end is gone, or has come back on another connection: then it may have lost this one."""
        self._circuits.update((asker.peer, wanted.peer))
        try:
            async with trio.open_nursery() as nursery:
                for source, target in ((asker, wanted), (wanted, asker)):
                    nursery.start_soon(self._copy, source, target, nursery.cancel_scope)
                    nursery.start_soon(self._watch, source, nursery.cancel_scope)
        finally:
            self._circuits.subtract((asker.peer, wanted.peer))

    async def _watch(self, wire: Wire, both: trio.CancelScope) -> None:
        await self._host.until_replaced(wire)
        both.cancel()

    async def _copy(self, source: Wire, target: Wire, both: trio.CancelScope) -> None:
        try:
            while True:
                await target.write_bytes(await source.read_up_to(READ_BYTES))
        except MeshUnavailable:
            both.cancel()

    async def _on_wanted(self, wire: Wire) -> None:
        """Serves a neighbour's notice that a peer wants this node and cannot dial it."""
        try:
            with trio.fail_after(ANSWER_TIMEOUT_S):
                peer = PeerId((await wire.read_head(ConnectionWanted)).peer)
                if not self._host.allows(peer) or not self._asked.take(wire.peer):
                    await _finish(wire, "none")
                elif await self._is_dialled(peer):
                    await _finish(wire, "dialled")
                else:
                    await wire.write(RelayAnswer(kind="circuit"))
                    await self._host.join(peer, wire, dialled=False)
                return
        except MeshUnavailable, WireInvalid, trio.TooSlowError:
            pass
        await wire.reset()

    async def _is_dialled(self, peer: PeerId) -> bool:
        if not self._host.connected(peer):
            with trio.move_on_after(DIAL_BACK_S):
                try:
                    await self._dial(peer)
                except MeshUnavailable:
                    return False
        return self._host.connected(peer)


async def _finish(wire: Wire, kind: Literal["none", "dialled"]) -> None:
    """Answers, and leaves the end to the neighbour that asked: a reset could overtake the answer."""
    await wire.write(RelayAnswer(kind=kind))
    await wire.close()
