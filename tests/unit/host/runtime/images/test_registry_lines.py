"""A blob that comes over a line which breaks again and again."""

import asyncio
import hashlib
import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from veil.base.outbound.hosts import ANYWHERE
from veil.errors import ImageUnavailable
from veil.host.runtime.images import registry
from veil.host.runtime.images.oci import Descriptor
from veil.host.runtime.images.reference import parse_reference

BLOB = random.Random(1).randbytes(3_000_000)
DESCRIPTOR = Descriptor("", f"sha256:{hashlib.sha256(BLOB).hexdigest()}", len(BLOB))


@asynccontextmanager
async def broken_line(first: int, *, ranges: bool = True, dead_from: int = len(BLOB)) -> AsyncIterator[tuple[str, list[int]]]:
    """A registry whose answers end after ``first`` bytes, and once more as many each time where it has no ``ranges``. Nothing
    comes from ``dead_from`` on."""
    begins: list[int] = []

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        head = (await reader.readuntil(b"\r\n\r\n")).decode().lower()
        start = int(head.partition("range: bytes=")[2].partition("-")[0] or 0) if ranges else 0
        begins.append(start)
        room = first if ranges else first * len(begins)
        status = "206 Partial Content" if start else "200 OK"
        writer.write(f"HTTP/1.1 {status}\r\nContent-Length: {len(BLOB) - start}\r\n\r\n".encode())
        writer.write(BLOB[start : min(start + room, max(start, dead_from))])
        writer.close()

    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    async with server:
        yield f"127.0.0.1:{server.sockets[0].getsockname()[1]}/a/b:1", begins


async def fetched(name: str) -> bytes:
    async with registry.RegistrySource(parse_reference(name), None, ANYWHERE) as source:
        return b"".join([chunk async for chunk in source.blob(DESCRIPTOR)])


@pytest.mark.parametrize("ranges", [True, False], ids=["goes on", "begins anew"])
async def test_it_comes_in_the_end(ranges: bool) -> None:
    async with broken_line(700_000, ranges=ranges) as (name, begins):
        assert await fetched(name) == BLOB
    assert begins == ([0, 700_000, 1_400_000, 2_100_000, 2_800_000] if ranges else [0] * 5)


async def test_it_is_given_up_once_nothing_more_comes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(registry, "BLOB_PAUSE_S", 0.0)
    async with broken_line(700_000, dead_from=1_000_000) as (name, begins):
        with pytest.raises(ImageUnavailable, match="blob"):
            await fetched(name)
    assert begins == [0, 700_000, *[1_000_000] * registry.ATTEMPTS]
