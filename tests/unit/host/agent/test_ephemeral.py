"""A container of `kubectl debug` runs once beside an Instance, and changes nothing of it."""

import asyncio

import pytest

from tests.unit.host.agent.host import Host
from veil.base.types import LogOptions, Obj
from veil.errors import AlreadyExists, Conflict, InvalidInput, LimitExceeded
from veil.host.agent.ephemeral import EPHEMERAL_AT_ONCE

pytestmark = pytest.mark.looptime


async def run(host: Host, **template: object) -> None:
    host.want(host.instance(1, **template))
    await host.until(lambda: host.status().ready)


async def debug(host: Host, **fields: object) -> None:
    await host.agent.sessions.add_ephemeral(host.key(), {"name": "debug", "image": "app:1", "command": ["serve"], **fields})
    await asyncio.sleep(1)


def end_of(host: Host) -> tuple[str, int]:
    _, report = host.agent.containers(host.key())
    assert report.is_over
    assert report.last_end is not None
    return report.last_end.reason, report.last_end.exit_code


async def test_it_has_the_network_and_the_limits_of_the_pod_and_runs_once(host: Host) -> None:
    await run(host, network="bridge")
    await debug(host)
    main, added = (host.machine.records[host.id(container=name)].spec for name in ("main", "debug"))
    assert (added.network, added.memory_bytes, added.guest) == (main.network, main.memory_bytes, True)
    await (await host.agent.sessions.open_exec(host.key(), "debug", ["sh"], tty=False)).close()
    host.machine.finish(added.id, 3)
    await asyncio.sleep(40)
    assert (end_of(host), host.count("start"), list(host.machine.records)) == (("Error", 3), 2, [main.id])
    assert (host.status().ready, host.status().restarts) == (True, 0)
    with pytest.raises(AlreadyExists):
        await debug(host)


async def test_a_missing_image_ends_it_with_the_cause_in_its_log(host: Host) -> None:
    await run(host)
    host.machine.missing_images.add("typo:1")
    await debug(host, image="typo:1")
    assert (end_of(host), host.status().ready, host.status().reason) == (("ImagePullBackOff", 128), True, "")
    assert b"typo" in b"".join([piece async for piece in host.agent.sessions.logs(host.key(), LogOptions(container="debug"))])


async def test_it_ends_with_the_agent_and_the_pod_goes_on(host: Host) -> None:
    await run(host)
    await debug(host)
    await host.restart_agent()
    await run(host)
    await asyncio.sleep(1)
    assert (end_of(host), host.running(), host.count("start")) == (("Unknown", 255), {host.id()}, 2)


async def test_it_ends_with_the_work(host: Host) -> None:
    await run(host, restartPolicy="Never")
    await debug(host)
    host.machine.finish(host.id(), 0)
    await asyncio.sleep(1)
    assert (host.status().phase, host.running()) == ("Succeeded", set())
    with pytest.raises(Conflict):
        await debug(host, name="late")


async def test_a_pod_has_few_and_its_restart_forgets_them(host: Host) -> None:
    await run(host)
    for number in range(EPHEMERAL_AT_ONCE):
        await debug(host, name=f"debug-{number}")
    with pytest.raises(LimitExceeded):
        await debug(host)
    host.agent.sessions.restart(host.key())
    await asyncio.sleep(2)
    assert (len(host.agent.containers(host.key())), host.running()) == (1, {host.id()})


@pytest.mark.parametrize(
    "fields",
    [
        *({"name": name} for name in ("main", "../up", "Pause")),
        {"targetContainerName": "none"},
        {"volumeMounts": [{"name": "spare", "mountPath": "/spare"}]},
        {"envFrom": [], "env": 7},
        {"tty": True},
    ],
)
async def test_the_host_checks_it_again(host: Host, fields: Obj) -> None:
    await run(host, volumes=[{"name": "spare", "hostPath": {"path": "/"}}])
    with pytest.raises(InvalidInput):
        await debug(host, **fields)
