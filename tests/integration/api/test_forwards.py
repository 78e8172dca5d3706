"""`kubectl port-forward` and `veil port-forward` to a real server: bytes of any kind, several connections, ends in any order."""

import asyncio
import contextlib
import os
import re
import signal
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.api import FakeNode, an_instance
from tests.waiting import ENOUGH_S
from veil.base.types import Obj
from veil.host.agent.network.connections import connect
from veil.host.runtime.machine.netns import tcp_socket
from veil.host.runtime.ports import ExecSession

LARGE = bytes(range(256)) * 8000


class OwnNetwork:
    """The one call of a Runtime that is needed: a socket in the network of this process."""

    async def open_socket(self, id: str) -> Any:
        return tcp_socket()


@pytest.fixture
async def port(served: FakeNode) -> AsyncIterator[int]:
    """Of a server that gives everything back, once the client has said all."""

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while data := await reader.read(10_000):
            writer.write(data)
            await writer.drain()
        writer.write(b"bye")
        writer.close()

    async def open_port(instance: Obj, port: int, *, user: str) -> ExecSession:
        return await connect(OwnNetwork(), "main", port)  # type: ignore[arg-type]

    served.store.put(an_instance(node="n1"))
    served.execs.open_port = open_port  # type: ignore[method-assign]
    async with await asyncio.start_server(answer, "127.0.0.1", 0) as server:
        yield int(server.sockets[0].getsockname()[1])


Begin = Callable[[int], Awaitable[tuple[int, asyncio.subprocess.Process]]]


@pytest.fixture(params=["veil", "kubectl", "kubectl before 1.31"])
async def begin(request: pytest.FixtureRequest, kubeconfig: Path, tmp_path: Path) -> AsyncIterator[Begin]:
    """Forward a port: gives back the one here."""
    begun = []
    command = [sys.executable, "-m", "veil", "--kubeconfig", str(kubeconfig)] if request.param == "veil" else ["kubectl"]
    environment = {**os.environ, "HOME": str(tmp_path), "KUBECONFIG": str(kubeconfig), "PYTHONUNBUFFERED": "1"}
    environment |= {"KUBECTL_PORT_FORWARD_WEBSOCKETS": "false"} if request.param == "kubectl before 1.31" else {}

    async def forward(there: int) -> tuple[int, asyncio.subprocess.Process]:
        pipe = asyncio.subprocess.PIPE
        words = [*command, "port-forward", "hello-1-0", f":{there}"]
        process = await asyncio.create_subprocess_exec(*words, env=environment, stdout=pipe, stderr=asyncio.subprocess.STDOUT)
        begun.append(process)
        assert process.stdout is not None
        line = (await asyncio.wait_for(process.stdout.readline(), ENOUGH_S)).decode()
        found = re.search(r"127\.0\.0\.1:(\d+)", line)
        assert found, line + (await process.stdout.read()).decode()
        return int(found[1]), process

    yield forward
    for process in begun:
        with contextlib.suppress(ProcessLookupError):
            process.terminate()
        await process.wait()


async def say(port: int, data: bytes) -> bytes:
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(data)
    writer.write_eof()
    heard = await asyncio.wait_for(reader.read(-1), ENOUGH_S)
    writer.close()
    return heard


async def test_an_interrupt_ends_it_although_a_connection_is_open(begin: Begin, port: int) -> None:
    here, process = await begin(port)
    reader, writer = await asyncio.open_connection("127.0.0.1", here)
    with contextlib.closing(writer):
        writer.write(b"open")
        assert await asyncio.wait_for(reader.readexactly(4), ENOUGH_S) == b"open"
        process.send_signal(signal.SIGINT)
        await asyncio.wait_for(process.wait(), ENOUGH_S)


async def test_connections_are_carried(begin: Begin, port: int) -> None:
    here, _ = await begin(port)
    assert await say(here, b"one") == b"onebye"
    answers = await asyncio.gather(say(here, LARGE), say(here, b""), say(here, b"\x00\xff"))
    assert answers == [LARGE + b"bye", b"bye", b"\x00\xffbye"]


async def test_a_port_where_nothing_listens(begin: Begin, port: int) -> None:
    with contextlib.closing(tcp_socket()) as unused:
        unused.bind(("127.0.0.1", 0))
        here, process = await begin(unused.getsockname()[1])
        # Nothing is sent: bytes that the forwarder has not read yet would turn its close into a reset.
        assert await say(here, b"") == b""
    process.terminate()
    assert process.stdout is not None
    assert "nothing answers at port" in (await process.stdout.read()).decode()
