"""A kubectl that knows no WebSockets (before 1.30; for ports before 1.31) switches to SPDY/3.1 after an HTTP request.

On such a connection aiohttp passes bytes on unchanged: those that arrive, and those that are written after the headers.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import cast

from aiohttp import web
from aiohttp.http import WebSocketReader

from veil.api.status import Rejected

UPGRADE = "SPDY/3.1"
PROTOCOL_HEADER = "X-Stream-Protocol-Version"
READ_MAX_BYTES = 1 << 16
FAREWELL_S = 2.0
"""How long the client may take to disconnect once everything is sent."""


def is_asked_for(request: web.Request) -> bool:
    return request.headers.get("Upgrade", "").lower() == UPGRADE.lower()


class Upgraded:
    """Carries the bytes of one connection that :func:`upgrade` has taken over."""

    def __init__(self, response: web.StreamResponse, reader: asyncio.StreamReader) -> None:
        self.response = response
        self._reader = reader

    async def read(self) -> bytes:
        """Returns what has come, or nothing once the client has gone."""
        try:
            return await self._reader.read(READ_MAX_BYTES)
        except ConnectionError:
            return b""

    async def __aiter__(self) -> AsyncIterator[bytes]:
        while data := await self.read():
            yield data

    async def send(self, data: bytes) -> None:
        """Sends ``data``, or drops it if the client has gone."""
        with suppress(ConnectionError):
            await self.response.write(data)

    async def close(self) -> None:
        """Waits until the client disconnects. Closing a connection with unread data would lose what was sent."""
        with suppress(TimeoutError):
            async with asyncio.timeout(FAREWELL_S):
                while await self.read():
                    pass


async def upgrade(request: web.Request, protocol: str) -> Upgraded:
    """Takes the request's connection over. Raises Rejected for a client that does not speak ``protocol``."""
    offered = [name.strip() for value in request.headers.getall(PROTOCOL_HEADER, []) for name in value.split(",")]
    if protocol not in offered:
        raise Rejected(400, "BadRequest", f"the connection needs {protocol}, not {', '.join(offered) or 'nothing'}")
    reader = asyncio.StreamReader(limit=READ_MAX_BYTES)
    transport = request.transport
    if transport is None:
        raise ConnectionResetError("the client has disconnected")
    reader.set_transport(transport)
    request.protocol.set_parser(cast(WebSocketReader, _Parser(reader)))
    response = web.StreamResponse(status=101, headers={"Connection": "Upgrade", "Upgrade": UPGRADE, PROTOCOL_HEADER: protocol})
    response.force_close()
    await response.prepare(request)
    return Upgraded(response, reader)


class _Parser:
    """Implements what aiohttp asks of a parser that takes a connection over."""

    def __init__(self, reader: asyncio.StreamReader) -> None:
        self._reader = reader

    def feed_data(self, data: bytes) -> tuple[bool, bytes]:
        self._reader.feed_data(data)
        return False, b""

    def feed_eof(self) -> None:
        self._reader.feed_eof()
