"""Implements :class:`veil.secrecy.ceremony.joint.ports.Post` for the command, through the node in a directory."""

import asyncio
import os
from collections import defaultdict, deque
from collections.abc import Callable, Collection
from contextlib import suppress
from pathlib import Path

from tenacity import AsyncRetrying, retry_if_exception_type, stop_after_attempt, wait_random_exponential

from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.identity import peer_id_text
from veil.base.types import PeerId
from veil.errors import ConfigInvalid, LimitExceeded, MeshUnavailable, NodeUnavailable, Unavailable, WireInvalid
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.posts import PIECE_BYTES, PIECE_MESSAGE_MAX_BYTES, PostPiece, PostQuestion
from veil.secrecy.ceremony.post.local_socket import SOCKET, PostFrame, receive_frame, send_frame
from veil.secrecy.ceremony.post.shelf import PostShelf
from veil.secrecy.ceremony.post.window import PieceWindow

NODE_TIMEOUT_S = 60.0
"""How long this dealer's own node may take. It gives up on other nodes sooner, so a longer wait means that it is stuck."""

PIECE_ATTEMPTS = 4
"""How often a later piece is asked for: a connection that breaks once should not cost the pieces that have come."""

READINGS_MAX = 3
"""How often a post is read again because its dealer replaced it meanwhile."""

_Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


class _Replaced(Exception):
    """The post was replaced or dropped between two of its pieces."""


class NodePost:
    """Writes posts into the node's directory, and has the node ask other members. :meth:`close` it at the end.

    ``note`` informs the operator when the node stops answering: to the protocol that looks as if all other dealers were away.
    """

    def __init__(self, node_directory: Path, note: Callable[[str], None]) -> None:
        self._note = note
        self._node_answered = False
        self._shelf = PostShelf(node_directory)
        self._socket = node_directory / SOCKET
        self._idle: list[_Connection] = []
        self._windows: defaultdict[PeerId, PieceWindow] = defaultdict(PieceWindow)

    async def check(self) -> None:
        """Raises NodeUnavailable unless the node runs and carries posts, and ConfigInvalid if it could not read them."""
        await self._exchange(PostFrame.PING, b"")
        if (user := self._socket.stat().st_uid) not in (0, os.geteuid()):
            raise ConfigInvalid(
                f"the node runs as user {user}, who could not read this command's messages", hint="run the command as that user"
            )

    def close(self) -> None:
        while self._idle:
            self._idle.pop()[1].close()

    async def put(self, name: str, content: bytes, *, readers: Collection[PeerId] | None) -> None:
        await asyncio.to_thread(self._shelf.put, name, content, readers)

    async def names(self) -> Collection[str]:
        return self._shelf.names()

    async def drop(self, name: str) -> None:
        await asyncio.to_thread(self._shelf.drop, name)

    async def get(self, dealer: PeerId, name: str, *, max_bytes: int) -> bytes | None:
        opening = PostQuestion(name=name, offset=0, size_bytes=min(PIECE_BYTES, max_bytes))
        for _ in range(READINGS_MAX):
            first = await self._piece(dealer, opening)
            if first is None:
                return None
            if first.total_bytes > max_bytes:
                raise LimitExceeded(
                    f"{peer_id_text(dealer)} has posted {first.total_bytes} bytes as {name}; at most {max_bytes} are accepted"
                )
            with suppress(_Replaced):
                return await self._whole(dealer, name, first)
        raise MeshUnavailable(f"{peer_id_text(dealer)} replaced {name} each time that it was read")

    async def _whole(self, dealer: PeerId, name: str, first: PostPiece) -> bytes:
        offsets = deque(range(len(first.data), first.total_bytes, PIECE_BYTES))
        window = self._windows[dealer]
        pieces = [first.data]
        asked = deque[asyncio.Task[bytes]]()
        try:
            while offsets or asked:
                while offsets and len(asked) < window.size:
                    question = PostQuestion(name=name, offset=offsets.popleft(), size_bytes=PIECE_BYTES)
                    asked.append(asyncio.create_task(self._later_piece(dealer, question, first)))
                pieces.append(await asked.popleft())
        finally:
            await cancel_and_wait(*asked)
        return b"".join(pieces)

    async def _later_piece(self, dealer: PeerId, question: PostQuestion, first: PostPiece) -> bytes:
        now = asyncio.get_running_loop().time
        began_s = now()
        retrying = AsyncRetrying(
            retry=retry_if_exception_type(Unavailable),
            stop=stop_after_attempt(PIECE_ATTEMPTS),
            wait=wait_random_exponential(multiplier=0.5, max=4),
            reraise=True,
        )
        piece: PostPiece | None = await retrying(self._piece, dealer, question)
        if piece is None or (piece.edition, piece.total_bytes) != (first.edition, first.total_bytes):
            raise _Replaced
        if len(piece.data) == PIECE_BYTES:  # a short last piece says nothing about the queue
            self._windows[dealer].record_arrival(now() - began_s)
        return piece.data

    async def _piece(self, dealer: PeerId, question: PostQuestion) -> PostPiece | None:
        """Returns exactly the bytes that were asked for, or None for no such post. Raises Unavailable, LimitExceeded."""
        kind, answer = await self._exchange(PostFrame.ASK, dealer + encode(question))
        if kind == PostFrame.UNREACHED:
            raise MeshUnavailable(answer.decode(errors="replace"))
        if kind == PostFrame.TOO_LARGE:
            raise _too_much(dealer, question)
        if not answer:
            return None
        try:
            piece = decode(answer, PostPiece)
        except WireInvalid as error:
            raise MeshUnavailable(f"{peer_id_text(dealer)} answered with no piece of {question.name}") from error
        due_bytes = max(0, min(question.size_bytes, piece.total_bytes - question.offset))
        if len(piece.data) > due_bytes:
            raise _too_much(dealer, question)
        if len(piece.data) < due_bytes:
            raise MeshUnavailable(f"{peer_id_text(dealer)} left out bytes of {question.name}")
        return piece

    async def _exchange(self, kind: PostFrame, body: bytes) -> tuple[int, bytes]:
        """Returns the node's answer to one frame. Raises NodeUnavailable."""
        while self._idle and (self._idle[-1][0].at_eof() or self._idle[-1][1].is_closing()):  # the node has restarted
            self._idle.pop()[1].close()
        try:
            async with asyncio.timeout(NODE_TIMEOUT_S):
                reader, writer = self._idle.pop() if self._idle else await self._connect()
                try:
                    await send_frame(writer, kind, body)
                    answer = await receive_frame(reader, PIECE_MESSAGE_MAX_BYTES)
                except BaseException:
                    writer.close()
                    raise
        except (OSError, EOFError, WireInvalid) as error:
            away = f"the node in {self._socket.parent} does not answer, and it carries the ceremony's messages"
            if self._node_answered:
                self._note(away)
            self._node_answered = False
            raise NodeUnavailable(away, hint="start it, or restart it if it was updated while it ran") from error
        self._node_answered = True
        self._idle.append((reader, writer))
        return answer

    async def _connect(self) -> _Connection:
        return await asyncio.open_unix_connection(self._socket, limit=PIECE_MESSAGE_MAX_BYTES)


def _too_much(dealer: PeerId, question: PostQuestion) -> LimitExceeded:
    return LimitExceeded(f"{peer_id_text(dealer)} sent more of {question.name} than it was asked for")
