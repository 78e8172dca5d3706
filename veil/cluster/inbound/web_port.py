"""Listens for a web application at a port that strangers can connect to.

A TLS connection costs the node some 250 KiB and a millisecond of CPU before the caller has sent a request. So the port limits
handshakes by address, and closes a connection that sends no request soon. It also limits the number of *unknown* connections, on
which no request has authenticated yet (:func:`mark_authenticated`). At that limit it closes the oldest, so that users get in even
while others hold connections open.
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

from veil.base.concurrency.deadlines import Deadline, sleep_excluding_stalls
from veil.base.concurrency.task_set import TaskSet
from veil.cluster.mesh.admission import Admission, Rate, network_of

log = logging.getLogger(__name__)

HANDSHAKE_S = 5.0
HEADER_S = 10.0
"""How long the whole header of a connection's first request may take.

This limit and HANDSHAKE_S count in the node's own time (:mod:`veil.base.concurrency.deadlines`), so a busy node shuts no caller
out.
"""

HANDSHAKE_MAX_S = 600.0
"""The limit of a handshake by the real clock. asyncio requires one, but HANDSHAKE_S normally ends it first."""

KEPT_S = 75.0
"""How long a connection is kept after an answer, for the next request."""

UNKNOWN_MAX = 256
"""How many unknown connections may be open at a time. They take 64 MiB."""

UNKNOWN_PER_ADDRESS_MAX = 64
"""How many of them one address may have. A browser opens six, and a whole office may share an address."""

ADDRESS = Rate(256, 32.0)
"""Limits one address's handshakes that have not led to an authenticated request: a burst, and a rate per second."""

TOTAL = Rate(1024, 128.0)

BACKLOG = 128
RETRY_S = 1.0
"""The pause after accepting has failed, as when the machine has no descriptor or memory left."""


class _Unknown(NamedTuple):
    """Holds the origin of a connection whose caller has not authenticated."""

    address: str
    network: str


class WebPort:
    """Accepts and limits the connections of one port.

    Call :meth:`watch` before the application's runner is set up, then :meth:`open`.

    ``header_s``: how long a connection's first request may take to begin.
    """

    def __init__(self, context: ssl.SSLContext, *, header_s: float = HEADER_S) -> None:
        self._context = context
        self._header_s = header_s
        self._admission = Admission(time.monotonic, address=ADDRESS, total=TOTAL, peer=Rate(1, 1))
        self._unknown: dict[RequestHandler, _Unknown] = {}
        """The unknown connections, the oldest first."""
        self._silent: set[RequestHandler] = set()
        """The connections that have sent no request yet."""
        self._listeners: list[socket.socket] = []
        self._tasks = TaskSet()

    def watch(self, app: web.Application) -> None:
        """Hooks into ``app``, so that the port learns of each request and of each authentication."""
        app[PORT] = self
        app.middlewares.insert(0, self._note_request)

    async def open(self, runner: web.AppRunner, host: str, port: int) -> int:
        """Listens at every address of ``host``, and returns the port. With ``port`` 0 it picks a free one. Raises OSError."""
        loop = asyncio.get_running_loop()
        addresses = await loop.getaddrinfo(host or None, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
        for family, *_, address in dict.fromkeys(addresses):
            place = (address[0], port or self._port(), *address[2:])
            listener = socket.create_server(place, family=family, backlog=BACKLOG)
            listener.setblocking(False)
            self._listeners.append(listener)
            self._tasks.start(self._accept(listener, runner))
        return self._port()

    def close(self) -> None:
        """Stops accepting connections. The runner closes those that are open."""
        self._tasks.cancel()
        for listener in self._listeners:
            listener.close()
        self._listeners.clear()

    def mark_authenticated(self, request: web.Request) -> None:
        """Exempts the request's connection from the limits, because its caller has authenticated."""
        unknown = self._unknown.pop(request.protocol, None)
        if unknown is not None:
            self._admission.refund(unknown.address)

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
        loop = asyncio.get_running_loop()
        handler = runner.server()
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
            await sleep_excluding_stalls(self._header_s)
        except OSError, TimeoutError:
            connection.close()
        finally:
            if handler in self._silent:
                self._drop(handler)

    def _make_room(self, network: str) -> None:
        """Closes the oldest unknown connection if one more from ``network`` would exceed a limit."""
        for closed in [handler for handler in self._unknown if handler.transport is None and handler not in self._silent]:
            del self._unknown[closed]
        of_network = [handler for handler, unknown in self._unknown.items() if unknown.network == network]
        if len(of_network) >= UNKNOWN_PER_ADDRESS_MAX:
            self._drop(of_network[0])
        if len(self._unknown) >= UNKNOWN_MAX:
            self._drop(next(iter(self._unknown)))

    def _drop(self, handler: RequestHandler) -> None:
        """Closes a connection, and forgets it."""
        self._unknown.pop(handler, None)
        self._silent.discard(handler)
        if handler.transport is not None:
            handler.transport.abort()

    @web.middleware
    async def _note_request(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        self._silent.discard(request.protocol)
        return await handler(request)


PORT = web.AppKey("port", WebPort)


def mark_authenticated(request: web.Request) -> None:
    """Tells the port that the request's caller has authenticated. Does nothing if the application has no :class:`WebPort`."""
    port = request.app.get(PORT)
    if port is not None:
        port.mark_authenticated(request)
