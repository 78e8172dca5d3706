"""Opens TCP connections, inspects them before any byte is exchanged, and turns them into streams."""

import asyncio
import socket
import ssl
from asyncio.sslproto import SSLProtocol
from collections.abc import Iterable

from veil.cluster.dialling.address import MachineAddress
from veil.cluster.dialling.dialler import dial_directly, dial_tunnel
from veil.cluster.dialling.tunnel import MemberService
from veil.host.services.client_addresses import PodEnd
from veil.host.services.relay import LIMIT_BYTES, Stream

CONNECT_S = 2.0
"""How long each step of opening a connection may take."""

SILENT_S = 90.0
"""A machine that has vanished counts as gone after this time, also on a connection that is silent for hours."""

YES = b"+"
NO = b"-"
NOBODY = b"x"
"""The replica's node answers with one of these: accepted; forbidden; no program listens there."""

_KEEPALIVE_S = 15


async def dial_any(hosts: Iterable[str], port: int) -> socket.socket:
    """Connects to the first of ``hosts`` that accepts. Raises OSError, TimeoutError."""
    error: Exception = ConnectionError("it has no address")
    for host in hosts:
        try:
            return await dial(host, port)
        except (OSError, TimeoutError) as failure:
            error = failure
    raise error


async def dial(host: str, port: int) -> socket.socket:
    """Connects to ``port`` of a name or an address, or to the same service behind the tunnel at HOST:PORT. Raises OSError."""
    if (address := MachineAddress.parse(host)).tunnel_port:
        return await dial_tunnel(address, MemberService.WORKLOADS)
    connection = await dial_directly(host, port, answer_s=CONNECT_S)
    notice_silence(connection)
    return connection


async def dial_pod(end: PodEnd, port: int, wait_s: float) -> Stream:
    """Connects to an Instance of this node. Raises OSError, TimeoutError."""
    connection = end.open(socket.SOCK_STREAM)
    try:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        async with asyncio.timeout(wait_s):
            await asyncio.get_running_loop().sock_connect(connection, (end.host, port))
    except BaseException:
        connection.close()
        raise
    return await stream(connection)


def notice_silence(connection: socket.socket) -> None:
    """Makes the kernel ask the other machine now and then whether it is still there."""
    for option, value in (
        (socket.TCP_KEEPIDLE, _KEEPALIVE_S),
        (socket.TCP_KEEPINTVL, _KEEPALIVE_S),
        (socket.TCP_KEEPCNT, int(SILENT_S) // _KEEPALIVE_S - 1),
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
        readable = loop.create_future()
        loop.add_reader(connection, _arrived, readable)
        try:
            await readable
        finally:
            loop.remove_reader(connection)
    if not (peeked := connection.recv(1, socket.MSG_PEEK)):
        raise EOFError("the connection ended before any data arrived")
    return peeked[0]


def _arrived(readable: asyncio.Future[None]) -> None:
    if not readable.done():
        readable.set_result(None)


async def stream(connection: socket.socket, tls: ssl.SSLContext | None = None) -> Stream:
    """Returns a stream on ``connection``, which is closed if that fails.

    With ``tls`` this end begins the handshake. Raises OSError, TimeoutError.
    """
    async with asyncio.timeout(CONNECT_S):
        name = "" if tls else None  # so that the wire does not show a host's name
        new_stream = Stream(*await asyncio.open_connection(sock=connection, ssl=tls, server_hostname=name, limit=LIMIT_BYTES))  # noqa: TID251 - a socket that is connected already
    _share_tls_buffer(new_stream)
    return new_stream


async def accepted(connection: socket.socket, tls: ssl.SSLContext, wait_s: float) -> Stream:
    """Returns a stream on ``connection`` with TLS that the other end begins, within ``wait_s``."""
    loop = asyncio.get_running_loop()
    reader = asyncio.StreamReader(limit=LIMIT_BYTES, loop=loop)
    protocol = asyncio.StreamReaderProtocol(reader, loop=loop)
    transport, _ = await loop.connect_accepted_socket(lambda: protocol, connection, ssl=tls, ssl_handshake_timeout=wait_s)
    new_stream = Stream(reader, asyncio.StreamWriter(transport, protocol, reader, loop))
    _share_tls_buffer(new_stream)
    return new_stream


_ROOM = memoryview(bytearray(SSLProtocol.max_size))


def _share_tls_buffer(tls_stream: Stream) -> None:
    """Makes a TLS connection read into the buffer that all of them share.

    asyncio gives each such connection 256 KiB: a thousand would have a quarter of a gigabyte. What is read there is copied
    elsewhere before anything else is read, so one buffer is enough.
    """
    protocol = getattr(tls_stream.writer.transport, "_ssl_protocol", None)
    if protocol is not None and hasattr(protocol, "_ssl_buffer_view"):
        protocol._ssl_buffer = _ROOM.obj
        protocol._ssl_buffer_view = _ROOM
