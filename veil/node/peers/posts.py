"""Carries the messages of a joint ceremony for the operator's command (:mod:`veil.secrecy.ceremony.post`).

A *post* is one such message, meant for certain members, its *readers*. The node gives each post to its readers, and asks other
members for theirs when the command says so. It understands none of them, and it stores nothing that a peer sends.
"""

import asyncio
import logging
from contextlib import suppress
from pathlib import Path

from veil.api.server import bind_private
from veil.base.concurrency.task_set import TaskSet
from veil.base.types import PEER_ID_BYTES, Clock, PeerId
from veil.cluster.mesh.budget import Buckets
from veil.cluster.mesh.ports import Mesh
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, RefusalReply
from veil.errors import VeilError, WireInvalid
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.posts import PIECE_MESSAGE_MAX_BYTES, QUESTION_MAX_BYTES, PostPiece, PostQuestion
from veil.secrecy.ceremony.post.leftovers import clear_abandoned
from veil.secrecy.ceremony.post.local_socket import SOCKET, PostFrame, receive_frame, send_frame
from veil.secrecy.ceremony.post.shelf import KEPT_S, PostShelf

log = logging.getLogger(__name__)

POST = "ceremony-post/1"

DEADLINE_S = 30.0
"""How long one piece may take. It allows for a relayed connection on a slow line."""

SERVED_BYTES_PER_S = 64 * 1024 * 1024
"""A reader that asks for more than this has to wait.

The mesh limits the size of a peer's requests, but not that of the answers.
"""

READERS_MAX = 1024
"""For how many readers the rate is remembered."""


class MeshPosts:
    """Serves posts to other dealers as soon as it is made, and serves the operator's command after :meth:`listen`."""

    def __init__(self, mesh: Mesh, directory: Path, clock: Clock) -> None:
        self._mesh = mesh
        self._clock = clock
        self._directory = directory
        self._shelf = PostShelf(directory)
        self._socket = directory / SOCKET
        self._rate_limits: Buckets[PeerId] = Buckets(SERVED_BYTES_PER_S, SERVED_BYTES_PER_S, READERS_MAX, clock.monotonic_s)
        self._server: asyncio.Server | None = None
        self._commands = TaskSet()
        mesh.serve(POST, CheckedHandler(self._check, self._serve))

    async def listen(self) -> None:
        """Opens the socket for the operator's command. Raises ConfigInvalid."""
        self._server = await asyncio.start_unix_server(self._accept, sock=bind_private(self._socket))

    async def close(self) -> None:
        if self._server is None:
            return
        self._server.close()
        self._server = None
        self._socket.unlink(missing_ok=True)
        await self._commands.close()

    async def sync(self) -> None:
        """Deletes what a ceremony has left behind."""
        if deleted := await asyncio.to_thread(clear_abandoned, self._directory, self._clock.now_s()):
            log.info("deleted the %s of a key ceremony that has been silent for %d days", " and ".join(deleted), KEPT_S // 86_400)

    async def _check(self, peer: PeerId, payload: bytes) -> AdmittedRequest[PostPiece] | RefusalReply:
        """Returns a piece of a post. A post for other readers gets the same answer as one that does not exist."""
        question = decode(payload, PostQuestion, max_bytes=QUESTION_MAX_BYTES)
        if (piece := await asyncio.to_thread(self._shelf.piece, question, peer)) is None:
            return RefusalReply(b"")
        return AdmittedRequest(peer, piece)

    async def _serve(self, request: AdmittedRequest[PostPiece]) -> bytes:
        peer, piece = request
        if owed_s := self._rate_limits.spend(peer, len(piece.data)):
            await asyncio.sleep(owed_s)
        return encode(piece)

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = self._commands.start(self._serve_command(reader, writer), name="a ceremony's command")
        task.add_done_callback(lambda _: writer.close())

    async def _serve_command(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError, EOFError, WireInvalid):  # the command has ended, or is none
            while True:
                kind, body = await receive_frame(reader, PEER_ID_BYTES + QUESTION_MAX_BYTES)
                if kind == PostFrame.ASK:
                    await send_frame(writer, *await self._ask(PeerId(body[:PEER_ID_BYTES]), body[PEER_ID_BYTES:]))
                elif kind == PostFrame.PING:
                    await send_frame(writer, PostFrame.ANSWER)
                else:
                    return

    async def _ask(self, peer: PeerId, question: bytes) -> tuple[PostFrame, bytes]:
        try:
            answer = await self._mesh.request(peer, POST, question, deadline_s=DEADLINE_S)
        except VeilError as error:
            return PostFrame.UNREACHED, error.message.encode()
        return (PostFrame.ANSWER, answer) if len(answer) <= PIECE_MESSAGE_MAX_BYTES else (PostFrame.TOO_LARGE, b"")
