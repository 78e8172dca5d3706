"""Connects to a port of a container, as a session like a command's: what is written goes in, what is read comes out.

As probes do, it goes to 127.0.0.1 in the container's own network, so that nothing else of the node can be reached.
"""

import asyncio
import contextlib

from veil.errors import ContainerFailed
from veil.host.runtime.ports import Runtime

LOOPBACK = "127.0.0.1"
CONNECT_TIMEOUT_S = 5.0
PIECE_BYTES = 32 * 1024


class PortSession:
    """An ExecSession over a TCP connection, which ends with code 0 when the container's side has ended."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    async def write(self, data: bytes) -> None:
        with contextlib.suppress(ConnectionError):
            self._writer.write(data)
            await self._writer.drain()

    async def end_input(self) -> None:
        with contextlib.suppress(OSError):
            self._writer.write_eof()

    async def read(self) -> tuple[int, bytes] | None:
        try:
            data = await self._reader.read(PIECE_BYTES)
        except ConnectionError:
            return None
        return (1, data) if data else None

    async def resize(self, columns: int, rows: int) -> None:
        """Does nothing: a connection has no terminal."""

    async def wait(self) -> int:
        return 0

    async def close(self) -> None:
        self._writer.close()
        with contextlib.suppress(ConnectionError):
            await self._writer.wait_closed()


async def connect(runtime: Runtime, id: str, port: int) -> PortSession:
    """Connects to a TCP port of the container ``id``. Raises ContainerFailed, also when nothing listens there; NotFound."""
    sock = await runtime.open_socket(id)
    try:
        async with asyncio.timeout(CONNECT_TIMEOUT_S):
            await asyncio.get_running_loop().sock_connect(sock, (LOOPBACK, port))
    except (OSError, TimeoutError) as error:
        sock.close()
        raise ContainerFailed(
            f"nothing answers at port {port} in the container", hint="check `veil logs`, and which port the program listens on"
        ) from error
    return PortSession(*await asyncio.open_connection(sock=sock))  # noqa: TID251 - a container's own network
