"""Reads with fewer system calls and copies than libp2p, whose reading is half the work of receiving a blob.

Noise asks TCP for two bytes of length, then for the message, each of which would be a system call. And libp2p copies a full
message five times on its way to the muxer, which takes it in two parts, a header and the rest.
"""

from typing import Any

import trio
from libp2p.io.exceptions import ConnectionClosedError
from libp2p.io.trio import TrioTCPStream
from libp2p.security.secure_session import SecureSession

from veil.cluster.mesh.meshd.turns import READ_BYTES, receive_some, send_all


class QuickTcp(TrioTCPStream):
    """Wraps a TCP connection without libp2p's locks: one task reads it, and the muxer lets one task write at a time."""

    async def read(self, n: int | None = None) -> bytes:
        """Returns up to ``n`` bytes; none at the end. Raises ConnectionClosedError when it breaks."""
        try:
            return await receive_some(self.stream.socket, READ_BYTES if n is None else n)
        except trio.ClosedResourceError:
            return b""
        except OSError as error:
            raise ConnectionClosedError(f"the connection broke: {error}", transport="tcp") from error

    async def write(self, data: bytes) -> None:
        """Sends ``data``. Raises ConnectionClosedError when it breaks. As in libp2p, only its reader reports a local close."""
        try:
            await send_all(self.stream.socket, data)
        except trio.ClosedResourceError:
            return
        except OSError as error:
            raise ConnectionClosedError(f"the connection broke: {error}", transport="tcp") from error


class ReadAhead:
    """Reads a raw connection of libp2p in large pieces, and hands out small ones. It passes all else on to the connection."""

    def __init__(self, connection: Any) -> None:
        self._connection = connection
        self._data = b""
        self._given = 0

    async def read(self, n: int | None = None) -> bytes:
        """Returns up to ``n`` bytes; none at the end."""
        if self._given == len(self._data):
            self._data = await self._connection.read(READ_BYTES)
            self._given = 0
        end = len(self._data) if n is None else min(self._given + n, len(self._data))
        part = self._data[self._given : end]
        self._given = end
        return part

    def __getattr__(self, name: str) -> Any:
        return getattr(self._connection, name)


class BufferedSession(SecureSession):
    """Wraps an encrypted connection, and slices its messages instead of copying them."""

    def __init__(self, secured: SecureSession) -> None:
        super().__init__(
            local_peer=secured.local_peer,
            local_private_key=secured.local_private_key,
            remote_peer=secured.remote_peer,
            remote_permanent_pubkey=secured.remote_permanent_pubkey,
            is_initiator=secured.is_initiator,
            conn=secured.conn,
        )
        self._message = b""
        self._given = 0

    async def read(self, n: int | None = None) -> bytes:
        """Returns exactly ``n`` bytes, or without ``n`` the rest of one message.

        It returns fewer only at the end, and raises ConnectionClosedError after that.
        """
        if n == 0:
            return b""
        part = await self._cut(n)
        if not part:
            raise ConnectionClosedError("Connection closed")
        if n is None or len(part) == n:
            return part
        parts = [part]
        missing = n - len(part)
        while missing and (part := await self._cut(missing)):
            parts.append(part)
            missing -= len(part)
        return b"".join(parts)

    def holds(self, n: int) -> bool:
        """True if ``n`` bytes can be read without waiting."""
        return len(self._message) - self._given >= n

    async def _cut(self, n: int | None) -> bytes:
        """Returns up to ``n`` bytes of one message."""
        if self._given == len(self._message):
            self._message = await self.conn.read_msg()
            self._given = 0
        end = len(self._message) if n is None else min(self._given + n, len(self._message))
        part = self._message[self._given : end]
        self._given = end
        return part
