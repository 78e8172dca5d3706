"""Wraps one libp2p stream to a peer: it raises Veil's errors, reads exact lengths, and records what is sent."""

from collections.abc import Collection, Iterator
from contextlib import contextmanager
from typing import Any, TypeVar

import trio
from libp2p.connection_types import ConnectionType

from veil.base.identity import peer_id_text
from veil.base.types import PeerId
from veil.cluster.mesh.capture import Capture
from veil.cluster.mesh.framing import HEAD_MAX_BYTES, LENGTH_BYTES, pack, unpack_length
from veil.errors import MeshUnavailable, VeilError
from veil.model.wire.codec import Message, decode

M = TypeVar("M", bound=Message)

READ_BYTES = 256 * 1024

CLOSE_TIMEOUT_S = 1.0
"""How long closing may take. It writes a frame, which a stuck connection may not accept."""


@contextmanager
def libp2p_errors(what: str) -> Iterator[None]:
    """Turns whatever libp2p raises into MeshUnavailable: its streams leak errors of every layer below, down to KeyError."""
    try:
        yield
    except VeilError, trio.TooSlowError:
        raise
    except Exception as error:
        raise MeshUnavailable(f"{what}: {type(error).__name__} {error}".rstrip()) from error


class Wire:
    """Reads and writes one stream. Raises MeshUnavailable when it breaks, WireInvalid for an invalid frame.

    ``beside`` are the connections that the peer had when the stream began.
    """

    def __init__(self, stream: Any, peer: PeerId, protocol: str, capture: Capture | None, *, beside: Collection[Any]) -> None:
        self.peer = peer
        self.protocol = protocol
        self.connection = stream.muxed_conn
        self.is_relayed = self.connection.get_connection_type() is ConnectionType.RELAYED
        self.beside = beside
        self._stream = stream
        self._muxed = stream.muxed_stream
        """Reads and writes use this. ``stream`` would only take a lock to check a state that this one checks as well."""
        self._capture = capture
        self._buffer = bytearray()

    async def started(self) -> None:
        """Returns when there is something to read. So a caller can let a stream idle for longer than a message may take."""
        if not self._buffer:
            self._buffer += await self._read(READ_BYTES)

    async def read_exactly(self, count: int) -> bytes:
        if count > READ_BYTES:
            return await self._read_large(count)
        while len(self._buffer) < count:
            self._buffer += await self._read(READ_BYTES)
        data = bytes(self._buffer[:count])
        del self._buffer[:count]
        return data

    async def _read_large(self, count: int) -> bytes:
        """Reads a large count of bytes as they come, and joins them only once."""
        parts = [bytes(self._buffer[:count])]
        del self._buffer[:count]
        missing = count - len(parts[0])
        while missing:
            parts.append(await self._read(missing))
            missing -= len(parts[-1])
        return b"".join(parts)

    async def read_up_to(self, count: int) -> bytes:
        """Returns at least one byte, and at most ``count``."""
        if not self._buffer:
            self._buffer += await self._read(READ_BYTES)
        data = bytes(self._buffer[:count])
        del self._buffer[: len(data)]
        return data

    async def read_frame(self, max_bytes: int) -> bytes:
        return await self.read_exactly(unpack_length(await self.read_exactly(LENGTH_BYTES), max_bytes))

    async def read_head(self, kind: type[M]) -> M:
        return decode(await self.read_frame(HEAD_MAX_BYTES), kind)

    async def write(self, head: Message, payload: bytes = b"") -> None:
        """Writes ``head``, then ``payload`` as it is; in one write when both are small."""
        await self.write_bytes(pack(head) + payload)

    async def write_bytes(self, data: bytes) -> None:
        if self._capture is not None:
            self._capture.record(self.peer, self.protocol, data)
        try:
            await self._muxed.write(data)
        except Exception:
            with libp2p_errors(f"writing to {peer_id_text(self.peer)}"):
                raise

    async def close(self) -> None:
        """Ends the stream in good order: the other side reads to the end."""
        with trio.move_on_after(CLOSE_TIMEOUT_S), libp2p_errors("closing a stream"):
            await self._stream.close()

    async def reset(self) -> None:
        """Ends the stream at once, whatever its connection's state. Never raises, also when the caller is being cancelled."""
        with trio.CancelScope(shield=True):
            try:
                with libp2p_errors("resetting a stream"):
                    await self._stream.reset()
            except MeshUnavailable:
                return

    async def _read(self, count: int) -> bytes:
        try:
            data: bytes = await self._muxed.read(count)
        except Exception:
            with libp2p_errors(f"reading from {peer_id_text(self.peer)}"):
                raise
        if not data:
            raise MeshUnavailable(f"{peer_id_text(self.peer)} ended the stream")
        return data
