"""Downloads one blob in pieces from several peers at once, and writes and hashes it in order.

The fetch asks each source for its next piece before the last has come, so that one source alone fills the line. Pieces that a
source did not send are asked of another. A peer can lie about a piece, and only the hash of the whole content reveals that. The
fetch then throws everything away and asks each source alone, until one sends the right content. What is written stays if the
fetch is interrupted.
"""

import heapq
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import AbstractAsyncContextManager

import trio

from veil.base.identity import peer_id_text
from veil.base.types import Digest, PeerId
from veil.cluster.mesh.blobs import BlobStore, Receiving
from veil.cluster.mesh.meshd.pace import read_piece, stall_guard
from veil.cluster.mesh.meshd.wire import Wire
from veil.cluster.mesh.messages import PIECE_MAX_BYTES, BlobGet, BlobReply
from veil.errors import DigestMismatch, LimitExceeded, MeshUnavailable, NotFound, VeilError

SOURCES_AT_ONCE = 4

AHEAD_MAX = 16
"""How many pieces may be in memory while they wait for an earlier one."""

HEDGE_S = 1.0
"""A piece that holds the others up for this long is asked for from another source as well."""

Borrow = Callable[[PeerId], AbstractAsyncContextManager[Wire]]


async def fetch(store: BlobStore, borrow: Borrow, digest: Digest, sources: Sequence[PeerId]) -> None:
    """Downloads the content into ``store``.

    Raises DigestMismatch if some sources sent wrong bytes and none the right ones, NotFound if no source sent all of it.
    """
    together = _Attempt(borrow, digest, sources)
    try:
        await together.run(store)
        return
    except DigestMismatch as error:
        mismatch = error
    for peer in together.gave if len(together.gave) > 1 or together.resumed else ():
        try:
            await _Attempt(borrow, digest, [peer]).run(store)
            return
        except DigestMismatch, NotFound:
            continue
    others = [peer for peer in sources if peer not in together.gave]
    if not others:
        raise mismatch
    try:
        await fetch(store, borrow, digest, others)
    except NotFound:
        raise mismatch from None


class _NotNeeded(MeshUnavailable):
    """The content was whole before this source's piece came; its stream is of no more use."""

    def __init__(self) -> None:
        super().__init__("was no longer needed")


class _Attempt:
    """Downloads one content from some sources, until it is whole or no source is left."""

    def __init__(self, borrow: Borrow, digest: Digest, sources: Sequence[PeerId]) -> None:
        self.gave: list[PeerId] = []
        """The sources that have sent pieces."""
        self.resumed = False
        self._borrow = borrow
        self._digest = digest
        self._sources = deque(sources)
        self._failures: list[str] = []
        self._size_bytes: int | None = None
        self._offset = 0
        """Everything before this offset is written."""
        self._asked = 0
        """Nothing from this offset on has been requested yet."""
        self._to_retry: list[int] = []
        """The offsets of pieces that were requested and not received, and have to be requested again."""
        self._early_pieces: dict[int, bytes] = {}
        self._read_scopes: set[trio.CancelScope] = set()
        self._fatal: OSError | LimitExceeded | None = None
        self._writing = trio.Lock()
        self._moved = trio.Event()

    async def run(self, store: BlobStore) -> None:
        """Downloads the content into ``store``. Raises DigestMismatch, NotFound, LimitExceeded, OSError."""
        with store.resume(self._digest) as receiving:
            await trio.to_thread.run_sync(receiving.catch_up)
            self._offset = receiving.size_bytes
            self._asked = self._offset
            self.resumed = receiving.size_bytes > 0
            async with trio.open_nursery() as nursery:
                for _ in range(min(SOURCES_AT_ONCE, len(self._sources))):
                    nursery.start_soon(self._work, receiving)
            if self._fatal is not None:
                raise self._fatal
            if not self._is_whole():
                names = "; ".join(self._failures) or "no source"
                raise NotFound(f"blob {self._digest.hex()}: no source sent all of it: {names}")
            await trio.to_thread.run_sync(receiving.sync)

    def _is_over(self) -> bool:
        return self._is_whole() or self._fatal is not None

    def _is_whole(self) -> bool:
        return self._size_bytes is not None and self._offset >= self._size_bytes

    async def _work(self, receiving: Receiving) -> None:
        """Takes one source after the other until the content is whole or there is none left."""
        while self._sources and not self._is_over():
            peer = self._sources.popleft()
            asked: deque[int] = deque()
            try:
                async with self._borrow(peer) as wire:
                    await self._download_from(wire, asked, receiving)
            except (OSError, LimitExceeded) as error:
                self._fatal = error
            except VeilError as error:
                self._failures.append(f"{peer_id_text(peer)}: {error}")
            finally:
                for offset in asked:
                    heapq.heappush(self._to_retry, offset)
                self._move()

    async def _download_from(self, wire: Wire, asked: deque[int], receiving: Receiving) -> None:
        """Downloads all that ``wire`` can give, requesting one piece ahead.

        ``asked`` has the offsets that are still outstanding.
        """
        while not self._is_over():
            while len(asked) < 2 and (offset := self._next()) is not None:
                asked.append(offset)
                with stall_guard():
                    await wire.write(BlobGet(digest=self._digest, offset=offset, size_bytes=PIECE_MAX_BYTES))
            if asked:
                piece = await self._take(wire, asked[0])
                await self._keep(asked.popleft(), piece, receiving)
            else:
                await self._wait()
        if asked:
            raise _NotNeeded

    async def _wait(self) -> None:
        """Waits for progress. A piece that holds up the others for too long is queued to be requested once more."""
        before = self._offset
        with trio.move_on_after(HEDGE_S) as waiting:
            await self._moved.wait()
        if waiting.cancelled_caught and self._offset == before and before not in self._to_retry:
            heapq.heappush(self._to_retry, before)

    def _next(self) -> int | None:
        """Returns the offset of the piece to request now, if any. The first answer tells how many pieces there are."""
        while self._to_retry:
            offset = heapq.heappop(self._to_retry)
            if offset >= self._offset and offset not in self._early_pieces:
                return offset
        if self._size_bytes is None:
            limit = self._offset + 1
        else:
            limit = min(self._size_bytes, self._offset + AHEAD_MAX * PIECE_MAX_BYTES)
        if self._asked >= limit:
            return None
        offset = self._asked
        self._asked = self._asked + PIECE_MAX_BYTES
        return offset

    async def _take(self, wire: Wire, offset: int) -> bytes:
        with trio.CancelScope() as scope:
            self._read_scopes.add(scope)
            try:
                return await self._read(wire, offset)
            finally:
                self._read_scopes.discard(scope)
        raise _NotNeeded

    async def _read(self, wire: Wire, offset: int) -> bytes:
        with stall_guard():
            reply = await wire.read_head(BlobReply)
        if reply.status != "ok":
            raise NotFound("does not have it")
        if self._size_bytes is None:
            self._size_bytes = reply.size_bytes
            self._move()
        elif reply.size_bytes != self._size_bytes:
            raise MeshUnavailable(f"has {reply.size_bytes} bytes where another source has {self._size_bytes}")
        piece = await read_piece(wire, max(0, min(PIECE_MAX_BYTES, self._size_bytes - offset)))
        if wire.peer not in self.gave:
            self.gave.append(wire.peer)
        return piece

    async def _keep(self, offset: int, piece: bytes, receiving: Receiving) -> None:
        """Writes what has become contiguous; in a thread, because hashing 1 MiB takes longer than a ping may."""
        if offset >= self._offset:
            self._early_pieces[offset] = piece
        async with self._writing:
            while ready := self._early_pieces.pop(self._offset, b""):
                await trio.to_thread.run_sync(receiving.write, ready)
                self._offset += len(ready)
        if self._is_whole():
            for scope in self._read_scopes:
                scope.cancel()
        self._move()

    def _move(self) -> None:
        self._moved.set()
        self._moved = trio.Event()
