"""Carries requests and replies between meshds. The nodes encrypt the payloads, so meshd sees only their sizes.

A request either is answered in time or fails; it is never sent twice, because only its author knows whether that is safe. What a
peer can make this node hold and receive has bounds that no well-behaved peer reaches. A stream beyond them is reset.
"""

from collections import Counter
from collections.abc import Awaitable, Callable
from typing import NamedTuple

import trio

from veil.base.identity import peer_id_text
from veil.base.settings.groups import MeshLimits
from veil.base.types import PeerId
from veil.cluster.mesh.budget import Buckets
from veil.cluster.mesh.meshd.host import Host
from veil.cluster.mesh.meshd.pool import STREAMS_PER_PEER_MAX, Pool
from veil.cluster.mesh.meshd.wire import Wire
from veil.cluster.mesh.messages import DEADLINE_MAX_S, REQUEST_PROTOCOL, SEALED_MAX_BYTES, ReplyHead, RequestHead
from veil.errors import DeadlineExceeded, MeshUnavailable, WireInvalid

FRAME_TIMEOUT_S = 30.0
"""How long a request may take from the first byte of its head to its last byte. A peer that dribbles is cut off."""

STREAMS_SERVED_MAX = 32
"""How many streams of one peer are served at a time: twice what a well-behaved peer opens."""

HELD_MAX_BYTES = STREAMS_PER_PEER_MAX * SEALED_MAX_BYTES
"""How many announced bytes of one peer's requests may be read or answered at a time: all that a pool of streams can carry."""

RECEIVED_BURST_BYTES = 2 * HELD_MAX_BYTES

PEERS_MAX = 4096


class PeerReply(NamedTuple):
    head: ReplyHead
    sealed: bytes


Serve = Callable[[PeerId, RequestHead, bytes], Awaitable[PeerReply]]


class Exchange:
    """Implements both sides of the request protocol."""

    def __init__(self, host: Host, pool: Pool, serve: Serve, limits: MeshLimits) -> None:
        self._pool = pool
        self._serve = serve
        self._served: Counter[PeerId] = Counter()
        self._held: Counter[PeerId] = Counter()
        per_s = limits.request_mib_per_s * 1024**2
        self._received: Buckets[PeerId] = Buckets(RECEIVED_BURST_BYTES, per_s, PEERS_MAX, trio.current_time)
        host.serve(REQUEST_PROTOCOL, self._on_stream)

    async def ask(self, peer: PeerId, protocol: str, sealed: bytes, deadline_s: float) -> PeerReply:
        """Sends one request, and returns its answer. Raises MeshUnavailable, DeadlineExceeded, WireInvalid."""
        head = RequestHead(protocol=protocol, size_bytes=len(sealed), deadline_ms=int(deadline_s * 1000))
        with trio.move_on_after(deadline_s):
            async with self._pool.borrow(peer) as wire:
                await wire.write(head, sealed)
                reply = await wire.read_head(ReplyHead)
                return PeerReply(reply, await wire.read_exactly(reply.size_bytes))
        raise DeadlineExceeded(f"{peer_id_text(peer)}, {protocol}: no answer within {deadline_s} s")

    async def _on_stream(self, wire: Wire) -> None:
        if self._served[wire.peer] >= STREAMS_SERVED_MAX:
            await wire.reset()
            return
        self._served[wire.peer] += 1
        try:
            while await self._serve_one(wire):
                pass
        except MeshUnavailable, WireInvalid:
            pass  # the peer went away or talks nonsense: either way the stream is over
        finally:
            self._served[wire.peer] -= 1
            await wire.reset()

    async def _serve_one(self, wire: Wire) -> bool:
        """Serves one request. True if the stream can be used again."""
        await wire.started()
        with trio.move_on_after(FRAME_TIMEOUT_S) as patience:
            head = await wire.read_head(RequestHead)
            if self._held[wire.peer] + head.size_bytes <= HELD_MAX_BYTES:
                self._held[wire.peer] += head.size_bytes
                try:
                    await self._answer(wire, head, patience)
                    return True
                finally:
                    self._held[wire.peer] -= head.size_bytes
        return False

    async def _answer(self, wire: Wire, head: RequestHead, patience: trio.CancelScope) -> None:
        """Reads a request's payload and writes the answer. ``patience`` bounds the reading, and later the writing."""
        if wait_s := self._received.spend(wire.peer, head.size_bytes):
            await trio.sleep(wait_s)
        sealed = await wire.read_exactly(head.size_bytes)
        patience.deadline = float("inf")
        answer = PeerReply(ReplyHead(status="failed"), b"")
        with trio.move_on_after(min(DEADLINE_MAX_S, head.deadline_ms / 1000)):
            answer = await self._serve(wire.peer, head, sealed)
        patience.deadline = trio.current_time() + FRAME_TIMEOUT_S
        await wire.write(answer.head, answer.sealed)
