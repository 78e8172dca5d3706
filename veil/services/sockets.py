"""Opens TCP connections, inspects them before any byte is exchanged, and turns them into streams."""

import asyncio
import socket
import ssl
from asyncio.sslproto import SSLProtocol
from collections.abc import Iterable

from veil.services.relay import LIMIT_BYTES, Stream

CONNECT_S = 2.0
"""How long each step may take until a connection is of use."""

SILENT_S = 90.0
"""A machine that has vanished counts as gone after this time, also on a connection that is silent for hours."""

YES, NO, NOBODY = b"+", b"-", b"x"
"""The replica's node answers with one of these: go on; you may not; no program listens there."""

_ASKED_S = 15


async def dial_any(hosts: Iterable[str], port: int) -> socket.socket:
    """Connects to the first of ``hosts`` that accepts, within CONNECT_S for each. Raises OSError, TimeoutError."""
    error: Exception = ConnectionError("it has no address")
    for host in hosts:
        try:
            return await dial(host, port)
        except (OSError, TimeoutError) as failed:
            error = failed
    raise error


async def dial(host: str, port: int) -> socket.socket:
    """Connects to one name or address, within CONNECT_S for each of its addresses. Raises OSError, TimeoutError."""
    loop = asyncio.get_running_loop()
    error: Exception = ConnectionError(f"{host} has no address")
    for family, kind, protocol, _, address in await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM):
        connection = socket.socket(family, kind, protocol)
        try:
            connection.setblocking(False)
            async with asyncio.timeout(CONNECT_S):
                await loop.sock_connect(connection, address)
            notice_silence(connection)
            return connection
        except BaseException as failed:
            connection.close()
            if not isinstance(failed, (OSError, TimeoutError)):
                raise
            error = failed
    raise error


def notice_silence(connection: socket.socket) -> None:
    """Makes the kernel ask the other machine now and then whether it is still there."""
    for option, value in (
        (socket.TCP_KEEPIDLE, _ASKED_S),
        (socket.TCP_KEEPINTVL, _ASKED_S),
        (socket.TCP_KEEPCNT, int(SILENT_S) // _ASKED_S - 1),
    ):
        connection.setsockopt(socket.IPPROTO_TCP, option, value)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)


def is_silent(connection: socket.socket) -> bool:
    """True if the connection is open and has no unread bytes."""
    try:
        connection.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT)
    except BlockingIOError:
        return True
    except OSError:
        pass
    return False


async def first_byte(connection: socket.socket) -> int:
    """Returns the first byte that the other end sends, and leaves it to be read. Raises OSError, EOFError."""
    loop = asyncio.get_running_loop()
    while is_silent(connection):
        there = loop.create_future()
        loop.add_reader(connection, _arrived, there)
        try:
            await there
        finally:
            loop.remove_reader(connection)
    if not (said := connection.recv(1, socket.MSG_PEEK)):
        raise EOFError("the connection ended before any data arrived")
    return said[0]


def _arrived(there: asyncio.Future[None]) -> None:
    if not there.done():
        there.set_result(None)


async def stream(connection: socket.socket, tls: ssl.SSLContext | None = None) -> Stream:
    """Returns a stream on ``connection``, which is closed if that fails.

    With ``tls`` this end begins. Raises OSError, TimeoutError.
    """
    async with asyncio.timeout(CONNECT_S):
        name = "" if tls else None  # nobody on the wire reads a host's name
        made = Stream(*await asyncio.open_connection(sock=connection, ssl=tls, server_hostname=name, limit=LIMIT_BYTES))  # noqa: TID251 - a socket that is connected already
    _share_room(made)
    return made


async def accepted(connection: socket.socket, tls: ssl.SSLContext, wait_s: float) -> Stream:
    """Returns a stream on ``connection`` with TLS that the other end begins, within ``wait_s``."""
    loop = asyncio.get_running_loop()
    reader = asyncio.StreamReader(limit=LIMIT_BYTES, loop=loop)
    protocol = asyncio.StreamReaderProtocol(reader, loop=loop)
    transport, _ = await loop.connect_accepted_socket(lambda: protocol, connection, ssl=tls, ssl_handshake_timeout=wait_s)
    made = Stream(reader, asyncio.StreamWriter(transport, protocol, reader, loop))
    _share_room(made)
    return made


_ROOM = memoryview(bytearray(SSLProtocol.max_size))


def _share_room(of: Stream) -> None:
    """asyncio gives each connection with TLS 256 KiB to read to: a thousand have a quarter of a gigabyte. What was read there is
    elsewhere before anything else is read, so one place does for all."""
    reading = getattr(of.writer.transport, "_ssl_protocol", None)
    if reading is not None and hasattr(reading, "_ssl_buffer_view"):
        reading._ssl_buffer, reading._ssl_buffer_view = _ROOM.obj, _ROOM
