"""kubectl without WebSockets, as it was before 1.30: commands, copies and output over SPDY/3.1 on the connection itself."""

import asyncio
import json
from collections.abc import Awaitable, Callable
from typing import Any

import pytest
from aiohttp import ClientSession, UnixConnector, web

from tests.doubles.api import FakeNode, an_instance
from tests.waiting import until
from veil.errors import ContainerFailed

Run = Callable[..., Awaitable[Any]]
OLD = {"KUBECTL_REMOTE_COMMAND_WEBSOCKETS": "false"}
LARGE = "one line of many\n" * 20_000


@pytest.fixture
def old(served: FakeNode, kubectl: Run, monkeypatch: pytest.MonkeyPatch) -> Run:
    served.store.put(an_instance(node="n1"))
    monkeypatch.delattr(web.WebSocketResponse, "prepare")

    async def run(*arguments: str, stdin: str = "") -> Any:
        return await kubectl(*arguments, stdin=stdin, **OLD)

    return run


async def test_a_command_with_its_input_its_end_and_its_errors(served: FakeNode, old: Run) -> None:
    ran = await old("exec", "-v=6", "-i", "hello-1-0", "-c", "main", "--", "tr", "a-z", "A-Z", stdin=LARGE)
    assert (ran.code, ran.out == LARGE.upper()) == (7, True), ran.err[-2000:]
    assert "exec?" in ran.err
    assert served.execs.opened[0][4].closed
    served.execs.faults.append(ContainerFailed("sh does not start", hint="check the command"))
    refused = await old("exec", "hello-1-0", "--", "sh")
    assert (refused.code, "sh does not start" in refused.err) == (1, True), refused


async def test_attach(served: FakeNode, old: Run) -> None:
    served.logs.lines["hello-1-0"] = [b"before\n"]
    attached = asyncio.create_task(old("attach", "hello-1-0"))
    await until(lambda: served.logs.asked, every_s=0.02)
    served.logs.lines["hello-1-0"].append(b"after\n")
    served.logs.finished = True
    served.logs.more.set()
    assert (await attached)[:2] == (0, "after\n"), await attached


async def test_who_speaks_neither_is_told_so(served: FakeNode) -> None:
    served.store.put(an_instance(node="n1"))
    path = "http://node/api/v1/namespaces/default/pods/hello-1-0/exec?command=sh"
    async with ClientSession(connector=UnixConnector(str(served.socket))) as client:
        answers = []
        for headers in ({}, {"Connection": "Upgrade", "Upgrade": "SPDY/3.1", "X-Stream-Protocol-Version": "channel.k8s.io"}):
            async with client.post(path, headers=headers) as answer:
                answers.append((answer.status, json.loads(await answer.text())["message"]))
    assert [code for code, _ in answers] == [400, 400]
    assert ["SPDY/3.1" in answers[0][1], "v4.channel.k8s.io" in answers[1][1]] == [True, True], answers
    assert served.execs.opened == []
