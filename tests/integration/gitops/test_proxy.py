"""A node that reaches Git servers through a proxy. The proxy here leads every name to the test's own server."""

import asyncio
import base64
from collections.abc import AsyncIterator
from contextlib import suppress
from pathlib import Path

import pytest

from tests.integration.gitops.git_servers import PASSWORD, USER, HttpsServer, Work, names
from veil.base.types import Obj
from veil.errors import Forbidden, GitUnavailable
from veil.features.gitops.fetch.refs import ResolvedRef
from veil.features.gitops.fetch.repositories import Repositories


class Proxy:
    """Knows one login."""

    def __init__(self, to: int) -> None:
        self.to = to
        self.login = base64.b64encode(b"node:w@rd").decode()
        self.asked: list[str] = []

    async def connect(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        head = (await reader.readuntil(b"\r\n\r\n")).decode()
        self.asked.append(head.split()[1])
        if f"Basic {self.login}" not in head:
            writer.write(b"HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n")
            writer.close()
            return
        there, back = await asyncio.open_connection("127.0.0.1", self.to)
        writer.write(b"HTTP/1.1 200 Connection established\r\n\r\n")
        await asyncio.gather(_carry(reader, back), _carry(there, writer))


async def _carry(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(ConnectionError):
        while data := await reader.read(1 << 16):
            writer.write(data)
            await writer.drain()
    writer.close()


@pytest.fixture
async def proxy(https: HttpsServer, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Proxy]:
    made = Proxy(https.server_port)
    async with await asyncio.start_server(made.connect, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        monkeypatch.setenv("https_proxy", f"http://node:w%40rd@127.0.0.1:{port}")
        for name in ("HTTPS_PROXY", "no_proxy", "NO_PROXY"):
            monkeypatch.delenv(name, raising=False)
        yield made


def source(https: HttpsServer, host: str) -> Obj:
    credentials = {"username": USER, "password": PASSWORD, "ca": https.ca}
    spec = {"url": f"https://{host}/shop.git", "ref": {"branch": "main"}, "credentials": credentials}
    return {"metadata": {"name": "shop", "namespace": "default"}, "spec": spec}


async def test_a_repository_behind_a_proxy(work: Work, https: HttpsServer, proxy: Proxy, tmp_path: Path) -> None:
    """Asked and fetched through it. The proxy itself may be on this machine, and a server may not."""
    work.push(a="1")

    async def theirs(_: str) -> bool:
        return False

    repositories, later = (Repositories(tmp_path / "fetched", owns=theirs) for _ in range(2))
    there = source(https, "git.example")
    try:
        found = await repositories.read(there, await repositories.resolve(there))
        assert names(found) == {"a.yaml": "1"}
        assert proxy.asked == ["git.example:443"] * 2, "one connection for the question, one for the fetch"
        with pytest.raises(Forbidden):
            await repositories.resolve(source(https, "10.0.0.7"))
        proxy.login = "another"
        for refused in (later.resolve(there), later.read(there, ResolvedRef("4f" * 20))):
            with pytest.raises(GitUnavailable, match="407") as error:
                await refused
            assert "w@rd" not in f"{error.value} {error.value.hint}"
    finally:
        await repositories.close()
        await later.close()
