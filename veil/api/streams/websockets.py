"""WebSockets stay open for clients that are busy with something else for long.

Programs answer pings only while they read, and a script may look at a command again after minutes. So an unanswered ping ends
nothing, as with Kubernetes' own server: the connection ends once the client's machine no longer confirms what it is sent.
"""

import asyncio
import socket
from typing import Any

from aiohttp import web
from aiohttp.abc import AbstractStreamWriter

PING_PERIOD_S = 20.0
"""How often a client is pinged. That is often enough for proxies that end silent connections."""

UNCONFIRMED_MAX_S = 90.0
"""How long a client's machine may confirm nothing: four pings are lost by then."""

_LAST_CONFIRMED = slice(56, 60)
"""Where TCP_INFO has the milliseconds since the last ACK: tcpi_last_ack_recv in linux/tcp.h."""


class PatientSocket(web.WebSocketResponse):
    """Pings its client, and ends only when TCP has lost it."""

    _pinging: asyncio.Task[None] | None = None

    async def prepare(self, request: web.BaseRequest) -> AbstractStreamWriter:
        writer = await super().prepare(request)
        self._pinging = asyncio.create_task(self._ping(request.transport))
        return writer

    async def close(self, **how: Any) -> bool:
        if self._pinging is not None:
            self._pinging.cancel()
        return await super().close(**how)

    async def _ping(self, transport: asyncio.Transport | None) -> None:
        while transport is not None and not transport.is_closing():
            await asyncio.sleep(PING_PERIOD_S)
            if unconfirmed_s(transport) > UNCONFIRMED_MAX_S:
                transport.abort()
                return
            try:
                async with asyncio.timeout(PING_PERIOD_S):
                    await self.ping()
            except TimeoutError:
                continue  # the client does not read, and its buffers are full
            except ConnectionError:
                return


def unconfirmed_s(transport: asyncio.BaseTransport) -> float:
    """Returns for how long the other machine has confirmed nothing; 0 on a Unix socket, which has no machine behind it."""
    connection = transport.get_extra_info("socket")
    if connection is None or connection.family == socket.AF_UNIX:
        return 0.0
    tcp_info = connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _LAST_CONFIRMED.stop)
    return int.from_bytes(tcp_info[_LAST_CONFIRMED], "little") / 1000
