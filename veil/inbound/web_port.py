"""Listens for a web application at a port that strangers can connect to.

A TLS connection costs the node some 250 KiB, and a millisecond of its processor, before its caller has said a word. So
connections are admitted by address, have to ask something soon, and are few until a request on them proves whose they are
(:func:`recognised`). Of too many the one that has been there longest is closed: people get in while others hold connections.
"""

import asyncio
import logging
import socket
import ssl
import time
from typing import NamedTuple

from aiohttp import web
from aiohttp.typedefs import Handler
from aiohttp.web_protocol import RequestHandler

from veil.concurrency.deadlines import Deadline, rest
from veil.concurrency.task_set import TaskSet
from veil.mesh.admission import Admission, Rate, network_of

log = logging.getLogger(__name__)

HANDSHAKE_S = 5.0
HEADER_S = 10.0
"""For the whole header of a connection's first request. Both are in the node's own time: that the node is
busy shuts nobody out."""

HANDSHAKE_MAX_S = 600.0
"""By the clock: asyncio wants one."""

KEPT_S = 75.0
"""How long a connection is kept after an answer, for the next request."""

UNKNOWN_MAX = 256
"""Connections at a time whose callers have not proven who they are: 64 MiB."""

UNKNOWN_PER_ADDRESS_MAX = 64
"""Of them, those of one address: a browser has six, and an office may have one address."""

ADDRESS = Rate(256, 32.0)
"""Handshakes of one address whose connections have proven nothing yet: so many at once, and so many more a second."""

TOTAL = Rate(1024, 128.0)

BACKLOG = 128
RETRY_S = 1.0
"""After the machine had no descriptor or memory left."""


class _Unknown(NamedTuple):
    """Where a connection comes from whose caller has not proven who it is."""

    address: str
    network: str


class WebPort:
    """Call :meth:`watch` before the application's runner is set up, then :meth:`open`.

    ``header_s``: how long a connection's first request may take to begin.
    """

    def __init__(self, context: ssl.SSLContext, *, header_s: float = HEADER_S) -> None:
        self._context = context
        self._header_s = header_s
        self._admission = Admission(time.monotonic, address=ADDRESS, total=TOTAL, peer=Rate(1, 1))
        self._unknown: dict[RequestHandler, _Unknown] = {}
        """The longest there first."""
        self._silent: set[RequestHandler] = set()
        self._listeners: list[socket.socket] = []
        self._tasks = TaskSet()

    def watch(self, app: web.Application) -> None:
        """Has ``app`` tell which connections are used, and by whom."""
        app[PORT] = self
        app.middlewares.insert(0, self._heard)

    async def open(self, runner: web.AppRunner, host: str, port: int) -> int:
        """Listens at every address of ``host``. Gives back the port (``port`` 0: one that was free). Raises OSError."""
        loop = asyncio.get_running_loop()
        found = await loop.getaddrinfo(host or None, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
        for family, *_, address in dict.fromkeys(found):
            place = (address[0], port or self._port(), *address[2:])
            listener = socket.create_server(place, family=family, backlog=BACKLOG)
            listener.setblocking(False)
            self._listeners.append(listener)
            self._tasks.start(self._accept(listener, runner))
        return self._port()

    def close(self) -> None:
        """Takes no more connections; those that are there are the runner's."""
        self._tasks.cancel()
        for listener in self._listeners:
            listener.close()
        self._listeners.clear()

    def recognised(self, request: web.Request) -> None:
        """The caller of ``request`` has proven who it is: its connection counts for nothing any more."""
        unknown = self._unknown.pop(request.protocol, None)
        if unknown is not None:
            self._admission.known(unknown.address)

    def _port(self) -> int:
        return int(self._listeners[0].getsockname()[1]) if self._listeners else 0

    async def _accept(self, listener: socket.socket, runner: web.AppRunner) -> None:
        loop = asyncio.get_running_loop()
        while True:
            try:
                connection, address = await loop.sock_accept(listener)
            except OSError as error:
                log.warning("a connection cannot be accepted: %s", error)
                await asyncio.sleep(RETRY_S)
                continue
            if self._admission.admit(address[0]):
                self._tasks.start(self._serve(connection, address[0], runner))
            else:
                connection.close()

    async def _serve(self, connection: socket.socket, address: str, runner: web.AppRunner) -> None:
        assert runner.server is not None
        loop, handler = asyncio.get_running_loop(), runner.server()
        unknown = _Unknown(address, network_of(address))
        self._make_room(unknown.network)
        self._unknown[handler] = unknown
        self._silent.add(handler)
        try:
            async with Deadline(HANDSHAKE_S):
                await loop.connect_accepted_socket(
                    lambda: handler,
                    connection,
                    ssl=self._context,
                    ssl_handshake_timeout=HANDSHAKE_MAX_S,
                    ssl_shutdown_timeout=HANDSHAKE_S,
                )
            await rest(self._header_s)
        except (OSError, TimeoutError):
            connection.close()
        finally:
            if handler in self._silent:
                self._forget(handler)

    def _make_room(self, network: str) -> None:
        """For one more."""
        for gone in [one for one in self._unknown if one.transport is None and one not in self._silent]:
            del self._unknown[gone]
        same = [one for one, unknown in self._unknown.items() if unknown.network == network]
        if len(same) >= UNKNOWN_PER_ADDRESS_MAX:
            self._forget(same[0])
        if len(self._unknown) >= UNKNOWN_MAX:
            self._forget(next(iter(self._unknown)))

    def _forget(self, handler: RequestHandler) -> None:
        """Ends its connection."""
        self._unknown.pop(handler, None)
        self._silent.discard(handler)
        if handler.transport is not None:
            handler.transport.abort()

    @web.middleware
    async def _heard(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        self._silent.discard(request.protocol)
        return await handler(request)


PORT = web.AppKey("port", WebPort)


def recognised(request: web.Request) -> None:
    """To be called by whatever finds out who asks. Says nothing where an application has no :class:`WebPort`."""
    port = request.app.get(PORT)
    if port is not None:
        port.recognised(request)
