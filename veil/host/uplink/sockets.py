"""Both ends of an uplink use plain sockets, so that bytes wait in the kernel until there is room for them."""

import asyncio
import contextlib
import socket
import struct
from collections.abc import Awaitable, Callable

from veil.host.uplink.frames import BODY_MAX_BYTES, TCP, FlowTarget

PAUSE_S = 1.0
"""How long a listener rests after the process had no descriptor left."""


def new_socket(protocol: int) -> socket.socket:
    """Returns a socket that does not block. The port that TCP picks for it stays free for a listener. Raises OSError."""
    sock = socket.socket(socket.AF_INET, socket.SOCK_STREAM if protocol == TCP else socket.SOCK_DGRAM)
    sock.setblocking(False)
    if protocol == TCP:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return sock


async def connected(made: socket.socket, address: str, port: int) -> socket.socket:
    """Connects the socket, or closes it and raises OSError."""
    try:
        await asyncio.get_running_loop().sock_connect(made, (address, port))
    except BaseException:
        made.close()
        raise
    return made


async def readable(connection: socket.socket) -> None:
    """Returns when there is something to read."""
    loop = asyncio.get_running_loop()
    ready = asyncio.Event()
    loop.add_reader(connection.fileno(), ready.set)
    try:
        await ready.wait()
    finally:
        loop.remove_reader(connection.fileno())


async def writable(connection: socket.socket) -> None:
    """Returns when there is room to write."""
    loop = asyncio.get_running_loop()
    ready = asyncio.Event()
    loop.add_writer(connection.fileno(), ready.set)
    try:
        await ready.wait()
    finally:
        loop.remove_writer(connection.fileno())


async def until_one_ends(*work: Awaitable[object]) -> None:
    """Runs all until one returns or loses its connection, and cancels the others."""
    tasks = [asyncio.ensure_future(awaitable) for awaitable in work]
    try:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in tasks:
            task.cancel()
        ends = await asyncio.gather(*tasks, return_exceptions=True)
    for end in ends:
        if isinstance(end, Exception) and not isinstance(end, OSError | EOFError):
            raise end


def reset(connection: socket.socket) -> None:
    """Closes a connection so that its other end sees a failure."""
    with connection, contextlib.suppress(OSError):
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


class FlowListener:
    """Binds ``made`` to ``at``, and reports each connection, or each datagram with its sender. Raises OSError."""

    def __init__(
        self,
        made: socket.socket,
        at: FlowTarget,
        on_connection: Callable[[socket.socket], None],
        on_datagram: Callable[[socket.socket, tuple[str, int], bytes], None],
    ) -> None:
        try:
            made.bind((at.address, at.port))
            if at.protocol == TCP:
                made.listen(socket.SOMAXCONN)
        except OSError:
            made.close()
            raise
        self._socket = made
        self._on_connection = on_connection
        self._on_datagram = on_datagram
        self._loop = asyncio.get_running_loop()
        self._watch()

    def close(self) -> None:
        self._loop.remove_reader(self._socket)
        self._socket.close()

    def _watch(self) -> None:
        if self._socket.fileno() >= 0:
            self._loop.add_reader(self._socket, self._accept if self._socket.type == socket.SOCK_STREAM else self._receive)

    def _accept(self) -> None:
        try:
            connection, _ = self._socket.accept()
        except BlockingIOError, ConnectionAbortedError:
            return
        except OSError:
            self._loop.remove_reader(self._socket)
            self._loop.call_later(PAUSE_S, self._watch)
            return
        connection.setblocking(False)
        self._on_connection(connection)

    def _receive(self) -> None:
        with contextlib.suppress(OSError):  # a datagram may be lost
            data, sender = self._socket.recvfrom(BODY_MAX_BYTES)
            self._on_datagram(self._socket, sender, data)
