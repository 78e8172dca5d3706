"""Connections that prove nothing, on loopback: they end soon, and keep nobody else out."""

import asyncio
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import pytest
from aiohttp import web
from aiohttp.typedefs import Handler

from tests.waiting import ENOUGH_S
from veil.api.access.tls import ensure_certificates, server_context
from veil.base.types import SystemClock
from veil.cluster.inbound import web_port
from veil.cluster.inbound.web_port import WebPort, mark_authenticated

Connect = Callable[[], Awaitable[tuple[asyncio.StreamReader, asyncio.StreamWriter]]]

PROVES = b"GET /known HTTP/1.1\r\nHost: a\r\n\r\n"
ASKS = b"GET / HTTP/1.1\r\nHost: a\r\n\r\n"


@web.middleware
async def knows(request: web.Request, handler: Handler) -> web.StreamResponse:
    if request.path == "/known":
        mark_authenticated(request)
    return await handler(request)


async def answer(_: web.Request) -> web.Response:
    return web.Response(text="here")


@asynccontextmanager
async def serving(folder: Path, header_s: float = 30.0) -> AsyncIterator[Connect]:
    """Gives back what connects."""
    files = ensure_certificates(folder, ["127.0.0.1"], SystemClock())
    app, port = web.Application(middlewares=[knows]), WebPort(server_context(files), header_s=header_s)
    app.router.add_get("/{any:.*}", answer)
    port.watch(app)
    runner = web.AppRunner(app, access_log=None)
    await runner.setup()
    at = await port.open(runner, "127.0.0.1", 0)
    trusted, writers = ssl.create_default_context(cadata=files.ca_pem), list[asyncio.StreamWriter]()

    async def connect() -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        reader, writer = await asyncio.open_connection("127.0.0.1", at, ssl=trusted)
        writers.append(writer)
        return reader, writer

    yield connect
    for writer in writers:
        writer.transport.abort()
    port.close()
    await runner.cleanup()


async def said(reader: asyncio.StreamReader) -> bytes:
    """The first bytes of an answer; none for a connection that was closed."""
    try:
        return await asyncio.wait_for(reader.read(8), 20)
    except ConnectionError:
        return b""


@pytest.mark.parametrize("words", [b"", b"GET / HTTP/1.1\r\nHost: a"])
async def test_who_asks_nothing_is_gone_soon(tmp_path: Path, words: bytes) -> None:
    async with serving(tmp_path, header_s=0.2) as connect:
        async with asyncio.timeout(ENOUGH_S):
            while True:
                with suppress(ConnectionError):  # a pause of this process used up the time during the handshake
                    reader, writer = await connect()
                    break
        writer.write(words)
        assert await said(reader) == b""


async def test_who_has_asked_may_take_its_time(tmp_path: Path) -> None:
    async with serving(tmp_path, header_s=1.0) as connect:
        reader, writer = await connect()
        writer.write(ASKS)
        assert await said(reader) == b"HTTP/1.1"
        silent, _ = await connect()
        assert await said(silent) == b""
        writer.write(ASKS)
        assert await said(reader)


async def test_of_too_many_the_longest_there_goes_and_whoever_is_known_stays(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(web_port, "UNKNOWN_PER_ADDRESS_MAX", 3)
    async with serving(tmp_path) as connect:
        known, proving = await connect()
        proving.write(PROVES)
        assert await said(known) == b"HTTP/1.1"
        first, _ = await connect()
        later = [await connect() for _ in range(3)]
        assert await said(first) == b""
        for reader, writer in ((known, proving), *later):
            writer.write(ASKS)
            assert await said(reader)


async def test_a_flood_of_handshakes_is_refused_and_known_callers_are_not_counted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(web_port, "ADDRESS", web_port.Rate(3, 0.001))
    async with serving(tmp_path) as connect:
        for _ in range(5):
            reader, writer = await connect()
            writer.write(PROVES)
            assert await said(reader) == b"HTTP/1.1"
        for _ in range(3):
            await connect()
        with pytest.raises((ConnectionError, ssl.SSLError)):
            await connect()
