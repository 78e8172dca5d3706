"""The pod agent's logs, commands, connections and restarts."""

import asyncio
import re
from collections.abc import AsyncIterator
from contextlib import suppress
from pathlib import Path

import pytest

from tests.kubernetes.agent_rig import SERVING, AgentRig, agent_rig, desired, shell
from tests.kubernetes.given import DEADLINE_S, GivenNamespace, eventually
from veil.base.types import LogOptions
from veil.errors import ContainerFailed, InvalidInput, NotFound
from veil.features.kubernetes_member.namespace import KubernetesNamespace
from veil.host.runtime.ports import ExecSession


@pytest.fixture
async def rig(given: GivenNamespace, namespace: KubernetesNamespace, tmp_path: Path) -> AsyncIterator[AgentRig]:
    async with agent_rig(given, namespace, tmp_path) as made:
        yield made


async def output(session: ExecSession) -> tuple[bytes, bytes, int]:
    streams = {1: b"", 2: b""}
    try:
        async with asyncio.timeout(DEADLINE_S):
            while (piece := await session.read()) is not None:
                streams[piece[0]] += piece[1]
            return streams[1], streams[2], await session.wait()
    finally:
        await session.close()


async def test_a_follower_reads_each_line_once_across_a_restart_and_a_new_pod(rig: AgentRig) -> None:
    script = (
        "echo run >> /kept/runs; echo begins; wc -l < /kept/runs; trap 'exit 0' TERM; until rm /kept/end 2>&-; do sleep 0.2; done"
    )
    main = shell(script, volumeMounts=[{"name": "kept", "mountPath": "/kept"}])
    rig.want(web := desired("web", containers=[main], volumes=[{"name": "kept", "emptyDir": {}}]))
    await rig.until(web, ready=True)
    followed = bytearray()

    async def follow() -> None:
        async for piece in rig.agent.sessions.logs(web.key, LogOptions(follow=True)):
            followed.extend(piece)

    following = asyncio.create_task(follow())
    await eventually("the first run", lambda: followed == b"begins\n1\n")
    assert await rig.log(web, tail_lines=1) == b"1\n"
    assert await rig.log(web, tail_lines=0) == b""
    assert await rig.log(web, since_s=3600.5) == b"begins\n1\n"
    assert re.fullmatch(rb"[\d-]{10}T[\d:]{8}\.\d{6}Z 1\n", await rig.log(web, tail_lines=1, timestamps=True))
    with pytest.raises(NotFound, match="has not been restarted"):
        await rig.log(web, previous=True)
    with pytest.raises(NotFound):
        await rig.log(web, container="other")

    with suppress(ContainerFailed):  # the container may end before the command has
        await output(await rig.agent.sessions.open_exec(web.key, "", ["touch", "/kept/end"], tty=False))
    await rig.until(web, ready=True, restarts=1)
    await eventually("the second run", lambda: followed == b"begins\n1\nbegins\n2\n")
    assert await rig.log(web, previous=True) == b"begins\n1\n"

    assert await output(rig.agent.sessions.restart(web.key)) == (b"", b"", 0)
    await rig.until(web, ready=True, restarts=0)
    await eventually("a run with an empty volume", lambda: followed == b"begins\n1\nbegins\n2\nbegins\n1\n")
    rig.want()
    await eventually("the follower to end", following.done)
    await following


@pytest.mark.short
async def test_a_command_has_input_streams_a_terminal_and_an_exit_code(rig: AgentRig) -> None:
    rig.want(web := desired("web", containers=[shell(SERVING), shell(SERVING, "other")]))
    await rig.until(web, ready=True)
    sessions = rig.agent.sessions
    session = await sessions.open_exec(web.key, "other", ["sh", "-c", "cat; echo wrong >&2; exit 5"], tty=False)
    await session.write(b"hello")
    await session.end_input()
    assert await output(session) == (b"hello", b"wrong\n", 5)

    waiting = 'until [ "$(stty size 2>&1)" = "40 100" ]; do sleep 0.1; done; echo resized'
    session = await sessions.open_exec(web.key, "main", ["sh", "-c", waiting], tty=True)
    await session.resize(100, 40)
    assert await output(session) == (b"resized\r\n", b"", 0)

    with pytest.raises(InvalidInput, match="several containers: main, other"):
        await sessions.open_exec(web.key, "", ["true"], tty=False)
    with pytest.raises(ContainerFailed) as raised:
        await output(await sessions.open_exec(web.key, "main", ["no-such-program"], tty=False))
    assert raised.value.message == "the command cannot be run in the container"
    with pytest.raises(NotFound):
        await sessions.open_exec(desired("elsewhere").key, "", ["true"], tty=False)


async def test_a_port_at_the_loopback_address_is_reached(rig: AgentRig) -> None:
    script = "mkdir /tmp/www; echo hello > /tmp/www/index.html; httpd -p 127.0.0.1:8080 -h /tmp/www; touch /tmp/up; " + SERVING
    rig.want(web := desired("web", containers=[shell(script, readinessProbe={"exec": {"command": ["ls", "/tmp/up"]}})]))
    await rig.until(web, ready=True)
    session = await rig.agent.sessions.open_port(web.key, 8080)
    await session.write(b"GET / HTTP/1.0\r\n\r\n")
    answer, _, code = await output(session)
    assert answer.startswith(b"HTTP/1.")
    assert answer.endswith(b"hello\n")
    assert code == 0

    silent = await rig.agent.sessions.open_port(web.key, 8080)
    await silent.end_input()
    assert await output(silent) == (b"", b"", 0)

    with pytest.raises(ContainerFailed) as raised:
        await output(await rig.agent.sessions.open_port(web.key, 8081))
    assert raised.value.message == "nothing answers at port 8081 in the container"
