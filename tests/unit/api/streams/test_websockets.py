"""What comes and goes by WebSocket: clients that do not read for long, and watches of browsers."""

import asyncio
from collections.abc import AsyncIterator

import aiohttp
import pytest

from tests.doubles.api import FakeNode, an_instance
from tests.waiting import ENOUGH_S
from veil.api.streams import websockets
from veil.client.kinds import PODS

EXEC = PODS.path("default", "hello-1-0", "exec") + "?command=cat&stdin=1&stdout=1"


@pytest.fixture
async def session(served: FakeNode) -> AsyncIterator[aiohttp.ClientSession]:
    served.store.put(an_instance(node="node-1"))
    async with aiohttp.ClientSession("http://node", connector=aiohttp.UnixConnector(str(served.socket))) as session:
        yield session


async def test_a_client_that_answers_no_ping_keeps_its_command(
    session: aiohttp.ClientSession, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(websockets, "PING_PERIOD_S", 0.01)
    async with asyncio.timeout(ENOUGH_S), session.ws_connect(EXEC, protocols=["v4.channel.k8s.io"], autoping=False) as socket:
        for _ in range(10):
            assert (await socket.receive()).type is aiohttp.WSMsgType.PING
        await socket.send_bytes(b"\x00abc")
        while (heard := await socket.receive()).type is aiohttp.WSMsgType.PING:
            pass
        assert heard.data == b"\x01ABC"


async def test_the_first_protocol_gets_a_failure_in_plain_words(session: aiohttp.ClientSession) -> None:
    async with (
        asyncio.timeout(ENOUGH_S),
        session.ws_connect(EXEC.replace("stdin=1&", ""), protocols=["channel.k8s.io"]) as socket,
    ):
        heard = [message.data async for message in socket]
    assert (socket.protocol, heard[-1]) == ("channel.k8s.io", b"\x03command terminated with non-zero exit code: exit status 7")


async def test_a_client_whose_machine_is_gone_loses_its_command(
    served: FakeNode, session: aiohttp.ClientSession, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(websockets, "PING_PERIOD_S", 0.01)
    async with asyncio.timeout(ENOUGH_S), session.ws_connect(EXEC, protocols=["v4.channel.k8s.io"]) as socket:
        monkeypatch.setattr(websockets, "unconfirmed_s", lambda transport: websockets.UNCONFIRMED_MAX_S + 1)
        assert (await socket.receive()).type in (aiohttp.WSMsgType.CLOSED, aiohttp.WSMsgType.ERROR)


async def test_tcp_says_since_when_the_other_side_confirms_nothing() -> None:
    accepted = asyncio.Queue[asyncio.StreamWriter]()
    server = await asyncio.start_server(lambda _, writer: accepted.put_nowait(writer), "127.0.0.1", 0)
    _, client = await asyncio.open_connection(*server.sockets[0].getsockname())
    other = await accepted.get()
    client.write(b"x")
    await client.drain()
    assert 0 <= websockets.unconfirmed_s(client.transport) < 5
    for writer in (client, other):
        writer.close()
        await writer.wait_closed()
    server.close()
    await server.wait_closed()


@pytest.mark.parametrize("protocols", [["base64.binary.k8s.io"], []])
async def test_a_watch_by_websocket_has_a_message_for_each_event(
    served: FakeNode, session: aiohttp.ClientSession, protocols: list[str]
) -> None:
    served.store.put(an_instance("hello-1-1", node="node-1"))
    async with asyncio.timeout(ENOUGH_S), session.ws_connect(PODS.path("default") + "?watch=1", protocols=protocols) as socket:
        assert [socket.protocol] == (protocols or [None])
        there = [await socket.receive_json() for _ in range(2)]
        served.store.delete("Instance", "default", "hello-1-0")
        heard = [(one["type"], one["object"]["metadata"]["name"]) for one in (*there, await socket.receive_json())]
        assert heard == [("ADDED", "hello-1-0"), ("ADDED", "hello-1-1"), ("DELETED", "hello-1-0")]
        closing = asyncio.create_task(served.server.close())
        assert (await socket.receive()).type in (aiohttp.WSMsgType.CLOSE, aiohttp.WSMsgType.CLOSED)
        await closing
