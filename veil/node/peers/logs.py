"""The node reads the logs of an Instance wherever it runs: from its own agent, or from the winner over the mesh.

Over the mesh a log is read by a sequence of requests. The winner keeps the reader's position between them, and forgets it after
READER_IDLE_S without a request. It checks the permission for every piece. The nodes of one organisation may read the logs of
everything that runs on any of them.
"""

import asyncio
import logging
from collections.abc import AsyncIterator
from dataclasses import dataclass, replace
from functools import partial

from veil.api.streams.logs import ENDED
from veil.base.identity import Identity
from veil.base.types import Generation, LogOptions, NamespaceId, Obj, ObjectId, PeerId, Random, ReplicaKey, namespace_of
from veil.cluster.mesh.ports import Mesh
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler
from veil.errors import Forbidden, NotFound, VeilError
from veil.host.agent.ports import SessionSource
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.logs import LOG_CHUNK_MAX_BYTES, LogChunk, LogNext, LogOpen, log_open
from veil.node.instances.location import locate_instance  # noqa: TID251 - asking gives that node nothing, and viewers ask too
from veil.node.peers.shares import MemberSlots
from veil.secrecy.access.access import Access

log = logging.getLogger(__name__)

OPEN = "logs-open/1"
OPEN_FOR_SITE = "site-logs/1"
"""Opens a log for a node of the same organisation. Unlike with OPEN, the rules of datasets do not apply."""
NEXT = "logs-next/1"
READER_IDLE_S = 30.0
READERS_MAX = 64
"""How many logs all members together may have open here."""

WAIT_S = 1.0
"""How long the winner waits for something new before it answers with nothing."""

DEADLINE_S = 10.0


@dataclass(slots=True)
class _Reader:
    peer: PeerId
    namespace: NamespaceId
    for_site: bool
    queue: asyncio.Queue[bytes | None]
    task: asyncio.Task[None]
    idle: asyncio.TimerHandle


class MeshLogs:
    """Implements the API's LogSource, and serves other nodes' readings."""

    def __init__(self, *, identity: Identity, mesh: Mesh, sessions: SessionSource, access: Access, random: Random) -> None:
        self._identity = identity
        self._mesh = mesh
        self._sessions = sessions
        self._access = access
        self._random = random
        self._readers: dict[bytes, _Reader] = {}
        self._slots = MemberSlots(READERS_MAX, self._forget)
        mesh.serve(OPEN, CheckedHandler(self._check_open, self._serve_open))
        mesh.serve(OPEN_FOR_SITE, CheckedHandler(self._check_site, partial(self._serve_open, for_site=True)))
        mesh.serve(NEXT, CheckedHandler(self._check_next, self._answer_with_chunk))

    async def logs(self, instance: Obj, options: LogOptions) -> AsyncIterator[bytes]:
        """Yields the Instance's log in pieces. Raises NotFound while the Instance is placed nowhere, Forbidden, Unavailable."""
        peer, key = locate_instance(instance)
        if peer == self._identity.peer_id:
            pieces = self._sessions.logs(key, options)
        else:
            if not self._is_sibling(peer):
                self._access.check(OPEN, self._identity.peer_id, key.namespace_id)
            protocol = OPEN_FOR_SITE if options.for_site and self._is_sibling(peer) else OPEN
            pieces = self._read_remote(peer, protocol, log_open(self._random.bytes(16), key, options))
        async for piece in pieces:
            yield piece

    def _is_sibling(self, peer: PeerId) -> bool:
        return self._access.are_siblings(self._identity.peer_id, peer)

    async def _read_remote(self, peer: PeerId, protocol: str, question: LogOpen) -> AsyncIterator[bytes]:
        answer = await self._mesh.request(peer, protocol, encode(question), deadline_s=DEADLINE_S)
        while True:
            chunk = decode(answer, LogChunk)
            if chunk.data:
                yield chunk.data
            if chunk.end:
                return
            answer = await self._mesh.request(peer, NEXT, encode(LogNext(reader=question.reader)), deadline_s=DEADLINE_S)

    async def _check_site(self, peer: PeerId, payload: bytes) -> AdmittedRequest[LogOpen]:
        if not self._is_sibling(peer):
            raise Forbidden("only the nodes of this node's organisation read logs as its site")
        return AdmittedRequest(peer, decode(payload, LogOpen))

    async def _check_open(self, peer: PeerId, payload: bytes) -> AdmittedRequest[LogOpen]:
        question = decode(payload, LogOpen)
        if not self._is_sibling(peer):
            self._access.check(OPEN, peer, namespace_of(ObjectId(question.object_id)))
        return AdmittedRequest(peer, question)

    async def _serve_open(self, request: AdmittedRequest[LogOpen], *, for_site: bool = False) -> bytes:
        peer, question = request
        workload_id = ObjectId(question.object_id)
        self._slots.take(question.reader, peer)
        options = replace(question.options, for_site=for_site)
        pieces = self._sessions.logs(ReplicaKey(workload_id, Generation(question.generation), question.replica), options)
        queue: asyncio.Queue[bytes | None] = asyncio.Queue(maxsize=4)
        task = asyncio.create_task(_pump(pieces, queue))
        self._readers[question.reader] = _Reader(
            peer, namespace_of(workload_id), for_site, queue, task, self._idle_timer(question.reader)
        )
        return await self._answer_with_chunk(AdmittedRequest(peer, question.reader))

    async def _check_next(self, peer: PeerId, payload: bytes) -> AdmittedRequest[bytes]:
        """Returns the name of a reader that ``peer`` has opened. Its permission is checked again when the chunk is there."""
        name = decode(payload, LogNext).reader
        reader = self._readers.get(name)
        if reader is None or reader.peer != peer:
            raise NotFound("no such log stream; it may have been idle for too long")
        return AdmittedRequest(peer, name)

    async def _answer_with_chunk(self, request: AdmittedRequest[bytes]) -> bytes:
        peer, name = request
        reader = self._readers[name]
        reader.idle.cancel()
        reader.idle = self._idle_timer(name)
        chunk = await self._next_chunk(name, reader)
        if self._is_sibling(peer) or (not reader.for_site and self._access.readable_contents(NEXT, peer, reader.namespace)):
            return encode(chunk)
        self._forget(name)
        return encode(LogChunk(data=ENDED, end=True))

    async def _next_chunk(self, name: bytes, reader: _Reader) -> LogChunk:
        """Returns the next chunk, or an empty one if no output comes within WAIT_S."""
        try:
            async with asyncio.timeout(WAIT_S):
                piece = await reader.queue.get()
        except TimeoutError:
            if reader.task.done():
                self._forget(name)
                reader.task.result()
            return LogChunk(data=b"", end=False)
        if piece is None:
            self._forget(name)
        return LogChunk(data=piece or b"", end=piece is None)

    def _idle_timer(self, name: bytes) -> asyncio.TimerHandle:
        return asyncio.get_running_loop().call_later(READER_IDLE_S, self._forget, name)

    def _forget(self, name: bytes) -> None:
        self._slots.leave(name)
        reader = self._readers.pop(name, None)
        if reader is not None:
            reader.idle.cancel()
            reader.task.cancel()

    async def close(self) -> None:
        """Ends all readings."""
        tasks = [reader.task for reader in self._readers.values()]
        for name in list(self._readers):
            self._forget(name)
        await asyncio.gather(*tasks, return_exceptions=True)


async def _pump(pieces: AsyncIterator[bytes], queue: asyncio.Queue[bytes | None]) -> None:
    """Fills ``queue`` with pieces of at most LOG_CHUNK_MAX_BYTES, and then None. It puts nothing more once it is cancelled."""
    try:
        async for piece in pieces:
            for start in range(0, len(piece), LOG_CHUNK_MAX_BYTES):
                await queue.put(piece[start : start + LOG_CHUNK_MAX_BYTES])
    except VeilError as error:
        await queue.put(f"{error.message}\n".encode())
    except OSError as error:
        log.warning("a log cannot be read: %s", error.strerror)
        await queue.put(b"the log cannot be read on its node\n")
    await queue.put(None)
