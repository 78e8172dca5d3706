"""Bytes that are no text are refused like any other wrong word, and cost nobody a traceback."""

import asyncio
import ssl
from pathlib import Path

import aiohttp
import pytest

from tests.doubles.api import FakeNode
from tests.unit.api.console.tab import Tab
from veil.api.access.authentication import ensure_token
from veil.api.access.tls import ensure_certificates, server_context
from veil.api.console.guards import KEY_HEADER
from veil.api.console.server import Console
from veil.base.types import SystemClock
from veil.client.kinds import WORKLOADS


async def code(port: int, request: bytes, trusted: ssl.SSLContext | None = None) -> int:
    """Of the answer to a request that is sent as it is."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=trusted)
    writer.write(request)
    try:
        return int((await asyncio.wait_for(reader.readline(), 20)).split()[1])
    finally:
        writer.close()


async def test_a_token_that_is_no_text_is_a_wrong_one(served: FakeNode, tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    files = ensure_certificates(tmp_path / "tls", [], SystemClock())
    port = await served.server.listen_tls("127.0.0.1", 0, server_context(files), ensure_token(tmp_path / "token"))
    trusted = ssl.create_default_context(cadata=files.ca_pem)
    assert await code(port, b"GET /api HTTP/1.1\r\nHost: node\r\nAuthorization: Bearer \xff\r\n\r\n", trusted) == 401
    assert not caplog.records


@pytest.mark.parametrize("header", [b"Cookie: veil-console-%d=\xff", KEY_HEADER.encode() + b": \xff"])
async def test_half_a_session_that_is_no_text_is_a_wrong_one(header: bytes, caplog: pytest.LogCaptureFixture) -> None:
    console = Console({})
    port = int((await console.listen()).rstrip("/").rpartition(":")[2])
    sent = header % port if b"%d" in header else header
    assert await code(port, b"GET /about HTTP/1.1\r\nHost: 127.0.0.1:%d\r\n%b\r\n\r\n" % (port, sent)) == 401
    async with Tab(f"http://127.0.0.1:{port}/") as tab:
        answer = await tab.http.post(f"{tab.origin}/session", data=b'{"ticket":"\xff"}', headers={"Origin": tab.origin})
        assert answer.status == 400
    await console.close()
    assert not caplog.records


@pytest.mark.parametrize("form", ["application/json", "application/merge-patch+json", "application/apply-patch+yaml"])
async def test_a_body_that_is_no_text_is_refused(served: FakeNode, form: str) -> None:
    served.store.put({"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "metadata": {"name": "web", "namespace": "default"}})
    path = f"{WORKLOADS.path('default', 'web')}?fieldManager=x"
    method = "PUT" if form.endswith("/json") else "PATCH"
    said = {"data": b'{"a":"\xff"}', "headers": {"Content-Type": form}}
    async with (
        aiohttp.ClientSession(connector=aiohttp.UnixConnector(str(served.socket))) as session,
        session.request(method, f"http://node{path}", **said) as answer,
    ):
        assert answer.status == 400
