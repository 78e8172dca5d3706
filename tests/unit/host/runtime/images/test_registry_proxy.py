"""Images come through the proxy that the environment names."""

import asyncio

import pytest

from veil.base.outbound.hosts import Hosts
from veil.errors import ImageUnavailable
from veil.host.runtime.images import registry
from veil.host.runtime.images.reference import parse_reference


async def test_the_proxy_is_asked_for_the_way_to_a_registry(monkeypatch: pytest.MonkeyPatch) -> None:
    asked: list[str] = []

    async def refuse(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        asked.append((await reader.readline()).decode().strip())
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n")
        writer.close()

    proxy = await asyncio.start_server(refuse, "127.0.0.1", 0)
    port = proxy.sockets[0].getsockname()[1]
    monkeypatch.setenv("https_proxy", f"http://127.0.0.1:{port}")
    monkeypatch.delenv("no_proxy", raising=False)
    monkeypatch.delenv("NO_PROXY", raising=False)
    monkeypatch.setattr(registry, "ATTEMPTS", 1)
    async with proxy, registry.RegistrySource(parse_reference("registry.example/app:1"), None, Hosts()) as source:
        with pytest.raises(ImageUnavailable, match="403"):
            await source.root()
    assert asked == ["CONNECT registry.example:443 HTTP/1.1"]
