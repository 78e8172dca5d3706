"""Serves this machine's tunnel (:mod:`veil.cluster.dialling.tunnel`), behind haproxy, which has the port and its TLS.

Any stranger can open a stream, as any can connect to the ports behind it. A caller names only a service, so the tunnel leads
nowhere else. Each service ends a stranger's connection within seconds,
and its stream ends soon after.
"""

import asyncio
import hashlib
import secrets
import socket
from collections import Counter
from collections.abc import Callable, Mapping
from contextlib import suppress
from http import HTTPStatus

from aiohttp import web

from veil.cluster.dialling.tunnel import (
    CALLERS,
    CHUNK_BYTES,
    NOT_LISTENING,
    PATH,
    TIMINGS,
    TOKEN_BYTES,
    MemberService,
    StreamTiming,
)
from veil.cluster.mesh.admission import network_of

STREAMS_MAX = 8192
ADDRESS_STREAMS_MAX = 1024
"""How many streams the tunnel holds, and how many for one address. A member relays up to 256, and has as many waiting."""

CONNECT_S = 2.0
BODY_S = 120.0
"""How long the body of one request may take."""

PROVEN_BYTES = 64 << 10
"""No service sends a stranger this much. Only after that can a caller keep a stream whose bytes it does not confirm."""

UNCONFIRMED_S = 5.0
"""When the tunnel is full, it ends the streams that have left a few bytes unconfirmed for this long."""

_OFFSET = "{offset:[0-9]{1,20}}"


class _Stream:
    """Holds one connection to a service. It calls ``on_end`` once."""

    def __init__(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, timing: StreamTiming, on_end: Callable[[], None]
    ) -> None:
        self._timing = timing
        self._reader = reader
        self._writer = writer
        self._on_end = on_end
        self._has_ended = False
        self._taken = 0
        self._confirmed = 0
        self._chunk = asyncio.create_task(self._read())
        """Gives the service's bytes that follow the confirmed ones."""
        self._abandonment = asyncio.get_running_loop().call_later(self._timing.abandoned_s, self.end)

    @property
    def is_unconfirmed(self) -> bool:
        """True if it looks like a stranger's stream that is only being held."""
        kept_s = asyncio.get_running_loop().time() - (self._abandonment.when() - self._timing.abandoned_s)
        return not self._may_be_kept() and kept_s >= UNCONFIRMED_S

    def _may_be_kept(self) -> bool:
        return not self._chunk.done() or self._confirmed + len(self._chunk.result()) >= PROVEN_BYTES

    def end(self) -> None:
        """Closes the connection, after the service has read what was taken for it, or has had its time for that."""
        if not self._has_ended:
            self._has_ended = True
            self._abandonment.cancel()
            self._writer.close()
            if self._writer.transport.get_write_buffer_size():
                asyncio.get_running_loop().call_later(self._timing.linger_s, self._writer.transport.abort)
            self._on_end()

    async def take(self, offset: int, request: web.Request) -> int:
        """Passes on those of the request's bytes that are new, while the service reads. Returns how many it has taken in all."""
        until_s = asyncio.get_running_loop().time() + self._timing.poll_s
        async for piece in request.content.iter_any():
            with suppress(OSError):  # the service is slow, and the caller sends the rest again
                if offset <= self._taken < offset + len(piece):
                    await self._until_writable(until_s)
                    self._write(piece[self._taken - offset :])  # a repeated request may have come further meanwhile
            offset += len(piece)
        return self._taken

    async def _until_writable(self, until_s: float) -> None:
        async with asyncio.timeout_at(until_s):
            with suppress(ConnectionError):  # the next poll finds the stream's end
                await self._writer.drain()

    def _write(self, data: bytes) -> None:
        self._taken += len(data)
        if not self._writer.is_closing():
            self._writer.write(data)

    async def give(self, offset: int) -> bytes | None:
        """Returns the service's bytes from ``offset`` on: empty if none came in time, None for a wrong offset."""
        if self._chunk.done() and offset == self._confirmed + len(self._chunk.result()):
            self._confirmed = offset
            self._chunk = asyncio.create_task(self._read())
        if offset != self._confirmed:
            return None
        chunk = self._chunk
        is_kept = self._may_be_kept()
        if is_kept:
            self._keep()
        await asyncio.wait([chunk], timeout=self._timing.poll_s)
        if is_kept:
            self._keep()
        return (chunk.result() or None) if chunk.done() else b""

    def _keep(self) -> None:
        if not self._has_ended:
            self._abandonment.cancel()
            self._abandonment = asyncio.get_running_loop().call_later(self._timing.abandoned_s, self.end)

    async def _read(self) -> bytes:
        with suppress(OSError):
            if data := await self._reader.read(self._timing.chunk_bytes):
                return data
        self.end()
        return b""


class TunnelServer:
    """Answers the tunnel's requests. ``targets`` returns the host and the port on this machine of each service."""

    def __init__(self, targets: Callable[[], Mapping[str, tuple[str, int]]]) -> None:
        self._targets = targets
        self._key = secrets.token_bytes()
        self._streams: dict[str, _Stream] = {}
        self._counts: Counter[str] = Counter()
        self._swept_s = 0.0
        app = web.Application()
        app.router.add_post(PATH + "{service}", self._open)
        app.router.add_post(PATH + "{token}/up/" + _OFFSET, self._up)
        app.router.add_post(PATH + "{token}/down/" + _OFFSET, self._down)
        app.router.add_post(PATH + "{token}/end", self._end)
        self._runner = web.AppRunner(app, access_log=None, handler_cancellation=True, auto_decompress=False, shutdown_timeout=0.1)

    async def start(self, listener: socket.socket) -> None:
        """Serves the requests that haproxy sends to ``listener``. Only haproxy may reach it: it names each caller's address."""
        await self._runner.setup()
        await web.SockSite(self._runner, listener).start()

    async def close(self) -> None:
        for stream in list(self._streams.values()):
            stream.end()
        await self._runner.cleanup()

    async def _open(self, request: web.Request) -> web.Response:
        network = network_of(request.headers["X-Real-IP"])
        self._make_room()
        if self._counts[network] >= ADDRESS_STREAMS_MAX or self._counts.total() >= STREAMS_MAX:
            raise web.HTTPTooManyRequests
        token = secrets.token_hex(TOKEN_BYTES)

        def forget() -> None:
            self._streams.pop(token, None)
            self._counts[network] -= 1
            if not self._counts[network]:
                del self._counts[network]

        self._counts[network] += 1
        try:
            service = MemberService(request.match_info["service"])
            self._streams[token] = _Stream(*await self._connect(service, network), TIMINGS[service], forget)
        except OSError, KeyError, ValueError:
            return _answer(NOT_LISTENING, HTTPStatus.SERVICE_UNAVAILABLE)
        finally:
            if token not in self._streams:
                forget()
        return _answer(token.encode())

    def _make_room(self) -> None:
        now_s = asyncio.get_running_loop().time()
        if len(self._streams) >= STREAMS_MAX and now_s - self._swept_s >= UNCONFIRMED_S / 5:
            self._swept_s = now_s
            for stream in [stream for stream in self._streams.values() if stream.is_unconfirmed]:
                stream.end()

    async def _connect(self, service: str, network: str) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Connects from the address that stands for the caller's. The key keeps a stranger from aiming at a member's."""
        digest = hashlib.blake2b(network.encode(), key=self._key, digest_size=8).digest()
        source = CALLERS[1 + int.from_bytes(digest) % (CALLERS.num_addresses - 2)]
        host, port = self._targets()[service]
        async with asyncio.timeout(CONNECT_S):
            return await asyncio.open_connection(host, port, local_addr=(str(source), 0), limit=CHUNK_BYTES // 2)  # noqa: TID251 - this machine's own port

    async def _up(self, request: web.Request) -> web.Response:
        async with asyncio.timeout(BODY_S):
            taken = await self._stream_of(request).take(int(request.match_info["offset"]), request)
        return _answer(b"%d" % taken)

    async def _down(self, request: web.Request) -> web.Response:
        data = await self._stream_of(request).give(int(request.match_info["offset"]))
        if data is None:
            raise web.HTTPGone
        return _answer(data)

    async def _end(self, request: web.Request) -> web.Response:
        self._stream_of(request).end()
        return _answer(b"")

    def _stream_of(self, request: web.Request) -> _Stream:
        if (stream := self._streams.get(request.match_info["token"])) is None:
            raise web.HTTPGone
        return stream


def _answer(body: bytes, status: HTTPStatus = HTTPStatus.OK) -> web.Response:
    return web.Response(body=body, status=status, headers={"Cache-Control": "no-store, no-transform"})
