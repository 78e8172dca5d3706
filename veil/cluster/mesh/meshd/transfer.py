"""Streams blobs between meshds from file to file, and verifies them on the way. None is ever whole in memory.

:mod:`veil.cluster.mesh.meshd.fetch` is the side that asks. This module serves its requests, and pushes blobs.
"""

import logging
from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import IO

import trio

from veil.base.identity import peer_id_text
from veil.base.settings.groups import MeshLimits
from veil.base.types import Digest, PeerId
from veil.cluster.mesh.blobs import BlobStore, Receiving
from veil.cluster.mesh.budget import Buckets
from veil.cluster.mesh.framing import HEAD_MAX_BYTES, pack
from veil.cluster.mesh.meshd.exchange import FRAME_TIMEOUT_S, PEERS_MAX, STREAMS_SERVED_MAX
from veil.cluster.mesh.meshd.fetch import fetch
from veil.cluster.mesh.meshd.host import Host
from veil.cluster.mesh.meshd.pace import pace_guard, stall_guard
from veil.cluster.mesh.meshd.pool import Pool
from veil.cluster.mesh.meshd.quota import Quota
from veil.cluster.mesh.meshd.wire import Wire
from veil.cluster.mesh.messages import BLOB_PROTOCOL, INLINE_MAX_BYTES, BlobGet, BlobPut, BlobReply
from veil.errors import CopyRefused, DeadlineExceeded, DigestMismatch, LimitExceeded, MeshUnavailable, NotFound, WireInvalid
from veil.model.wire.codec import decode

CHUNK_BYTES = 256 * 1024
"""How much is sent at a time: the size of yamux's first window."""

PUSHED_BURST_S = 16.0
"""How many seconds' worth of its rate a peer may push at once. By default that holds the largest evaluation keys twice."""

COMPLAINT_INTERVAL_S = 3600.0

logger = logging.getLogger(__name__)


class Transfer:
    """Implements both sides of the blob protocol."""

    def __init__(self, host: Host, pool: Pool, store: BlobStore, quota: Quota, limits: MeshLimits) -> None:
        self._pool = pool
        self._store = store
        self._quota = quota
        self._served: Counter[PeerId] = Counter()
        per_s = limits.push_mib_per_s * 1024**2
        self._pushed: Buckets[PeerId] = Buckets(PUSHED_BURST_S * per_s, per_s, PEERS_MAX, trio.current_time)
        self._complained: Buckets[PeerId] = Buckets(1, 1 / COMPLAINT_INTERVAL_S, PEERS_MAX, trio.current_time)
        self._fetching: defaultdict[Digest, trio.Lock] = defaultdict(trio.Lock)
        host.serve(BLOB_PROTOCOL, self._on_stream)

    async def push(self, digest: Digest, peer: PeerId, deadline_s: float) -> None:
        """Makes ``peer`` keep a content that is here. Raises NotFound, DigestMismatch, MeshUnavailable, DeadlineExceeded."""
        file, size_bytes = self._store.open(digest)
        try:
            with file, trio.fail_after(deadline_s):
                async with self._pool.borrow(peer) as wire:
                    status = await _offer(wire, digest, file, size_bytes)
        except trio.TooSlowError as error:
            raise DeadlineExceeded(f"blob {digest.hex()} to {peer_id_text(peer)}: not stored within {deadline_s} s") from error
        if status == "mismatch":
            raise DigestMismatch(
                f"blob {digest.hex()}: {peer_id_text(peer)} received bytes with another digest", hint="the file here was changed"
            )
        if status == "full":
            raise CopyRefused(
                f"blob {digest.hex()}: {peer_id_text(peer)} has no room for more contents of this node",
                hint="its log says whether its disk or this node's share of it is full",
            )
        if status != "ok":
            raise MeshUnavailable(f"blob {digest.hex()}: {peer_id_text(peer)} could not store it")

    async def fetch(self, digest: Digest, sources: Sequence[PeerId], deadline_s: float) -> None:
        """Downloads the content from those of ``sources`` that have it. Raises as :func:`fetch` does, and DeadlineExceeded."""
        try:
            with trio.fail_after(deadline_s):
                async with self._fetching[digest]:
                    if not self._store.has(digest):
                        await fetch(self._store, self._pool.borrow, digest, sources)
        except trio.TooSlowError as error:
            raise DeadlineExceeded(f"blob {digest.hex()}: not fetched within {deadline_s} s") from error
        finally:
            if not self._fetching[digest].locked():
                del self._fetching[digest]

    async def _on_stream(self, wire: Wire) -> None:
        if self._served[wire.peer] >= STREAMS_SERVED_MAX:
            await wire.reset()
            return
        self._served[wire.peer] += 1
        try:
            while True:
                await self._serve_one(wire)
        except MeshUnavailable, WireInvalid, LimitExceeded, DeadlineExceeded, OSError:
            pass  # the peer went away or talks nonsense, or the disk is full: the stream ends, and the peer sees that
        finally:
            self._served[wire.peer] -= 1
            await wire.reset()

    async def _serve_one(self, wire: Wire) -> None:
        await wire.started()
        with trio.move_on_after(FRAME_TIMEOUT_S) as reading:
            data = await wire.read_frame(HEAD_MAX_BYTES)
        if reading.cancelled_caught:
            raise DeadlineExceeded("a peer sends too slowly")
        try:
            get = decode(data, BlobGet)
        except WireInvalid:
            await self._keep(wire, decode(data, BlobPut))
        else:
            await self._give(wire, get)

    async def _give(self, wire: Wire, get: BlobGet) -> None:
        try:
            file, size_bytes = self._store.open(Digest(get.digest))
        except NotFound:
            await wire.write(BlobReply(status="missing"))
            return
        with file:
            file.seek(get.offset)
            piece_bytes = max(0, min(get.size_bytes, size_bytes - get.offset))
            await _send(wire, file, piece_bytes, head=pack(BlobReply(status="ok", size_bytes=size_bytes)))

    async def _keep(self, wire: Wire, put: BlobPut) -> None:
        digest = Digest(put.digest)
        if not self._admit(wire.peer, digest, put.size_bytes):
            if put.size_bytes <= INLINE_MAX_BYTES:
                with pace_guard(put.size_bytes):
                    await wire.read_exactly(put.size_bytes)
            await wire.write(BlobReply(status="full"))
            return
        kept = False
        missing_bytes = put.size_bytes
        try:
            wait_s = self._pushed.spend(wire.peer, put.size_bytes)
            if put.size_bytes > INLINE_MAX_BYTES:
                with trio.move_on_after(wait_s):
                    await wire.started()  # raises when the peer gives up; nothing else comes before it is told to send
                    await trio.sleep(wait_s)
                await wire.write(BlobReply(status="send"))
            elif wait_s:
                await trio.sleep(wait_s)
            with pace_guard(put.size_bytes), self._store.receive(digest) as receiving:
                try:
                    await _receive(wire, receiving, put.size_bytes)
                finally:
                    missing_bytes -= receiving.size_bytes
            kept = True
        except DigestMismatch:
            await wire.write(BlobReply(status="mismatch"))
        finally:
            self._pushed.give_back(wire.peer, missing_bytes)
            self._quota.settle(wire.peer, digest, kept)
        if kept:
            await wire.write(BlobReply(status="ok"))

    def _admit(self, peer: PeerId, digest: Digest, size_bytes: int) -> bool:
        try:
            self._quota.reserve(peer, digest, size_bytes)
        except LimitExceeded as error:
            if self._complained.take(peer):
                logger.warning("this node stores no more contents of %s: %s", peer_id_text(peer), error.message)
            return False
        return True


async def _offer(wire: Wire, digest: Digest, file: IO[bytes], size_bytes: int) -> str:
    """Sends a content to a peer, and returns the status of its BlobReply."""
    put = BlobPut(digest=digest, size_bytes=size_bytes)
    if size_bytes <= INLINE_MAX_BYTES:
        await _send(wire, file, size_bytes, head=pack(put))
    else:
        await wire.write(put)
        reply = await wire.read_head(BlobReply)
        if reply.status != "send":
            return reply.status
        await _send(wire, file, size_bytes)
    return (await wire.read_head(BlobReply)).status


async def _send(wire: Wire, file: IO[bytes], size_bytes: int, *, head: bytes = b"") -> None:
    """Sends ``head`` in one write with the file's first bytes, so that a small content wakes its receiver once."""
    left = size_bytes
    while head or left:
        chunk = file.read(min(left, CHUNK_BYTES))
        if left and not chunk:
            raise MeshUnavailable("a blob's file became shorter while it was sent")
        with stall_guard():
            await wire.write_bytes(head + chunk)
        head = b""
        left = left - len(chunk)


async def _receive(wire: Wire, receiving: Receiving, size_bytes: int) -> None:
    """Reads all of it, right or wrong, so that a mismatch can be answered on the same stream."""
    left = size_bytes
    while left:
        with stall_guard():
            chunk = await wire.read_up_to(min(left, CHUNK_BYTES))
        receiving.write(chunk)
        left -= len(chunk)
    await trio.to_thread.run_sync(receiving.sync)
