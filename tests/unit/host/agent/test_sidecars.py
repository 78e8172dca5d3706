"""Sidecars: init containers that stay. On the fake runtime, in virtual time."""

import asyncio
from dataclasses import replace
from typing import Any

import pytest

from tests.doubles.runtime import Behaviour
from veil.base.types import LogOptions
from veil.errors import InvalidInput
from veil.host.runtime.ports import ExecResult
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Resources

pytestmark = pytest.mark.looptime


def sidecar(name: str, **fields: Any) -> dict[str, Any]:
    return {"name": name, "image": "app:1", "command": [name], "restartPolicy": "Always", **fields}


def init(name: str) -> dict[str, Any]:
    return {"name": name, "image": "app:1", "command": [name]}


def ids(host: Any, *names: str) -> set[str]:
    return {host.id(container=name) for name in names}


def order(host: Any, operation: str) -> list[str]:
    return [id.rpartition("-")[2] for name, id in host.machine.calls if name == operation]


def ended(host: Any) -> list[str]:
    return [id.rpartition("-")[2] for id, _ in host.machine.signals]


async def test_each_starts_before_the_next_begins(host: Any) -> None:
    asked = {"exec": {"command": ["up"]}, "periodSeconds": 5, "failureThreshold": 10}
    host.machine.execs["up",] = ExecResult(exit_code=1, output=b"")
    host.want(host.instance(initContainers=[sidecar("proxy", startupProbe=asked), init("migrate"), sidecar("logs")]))
    await host.until(lambda: host.running() == ids(host, "proxy"))
    await asyncio.sleep(12)
    assert host.running() == ids(host, "proxy")
    assert (host.status().phase, host.status().reason) == ("Creating", "NotStarted")
    assert host.status().message == "sidecar container proxy runs; its startup probe has not succeeded yet"
    host.machine.execs["up",] = ExecResult(exit_code=0, output=b"")
    await host.until(lambda: host.running() == ids(host, "proxy", "migrate"), 10)
    assert host.status().reason == "Initializing"
    host.machine.finish(host.id(container="migrate"), 0)
    await host.until(lambda: host.status().ready, 10)
    assert order(host, "start") == ["proxy", "migrate", "logs", "main"]
    assert host.running() == ids(host, "proxy", "logs", "main")


async def test_one_that_ends_is_started_again_whatever_the_policy(host: Any) -> None:
    for number, policy in enumerate(("Never", "OnFailure", "Always"), 1):
        host.want(host.instance(number, initContainers=[sidecar("proxy")], restartPolicy=policy))
        await host.until(lambda number=number: host.status(number).ready, 10)
        host.machine.finish(host.id(number, container="proxy"), 0)
        await host.until(lambda number=number: host.status(number).restarts == 1, 10)
        await host.until(lambda number=number: host.status(number).ready, 10)


async def test_the_readiness_of_one_counts(host: Any) -> None:
    host.machine.execs["up",] = ExecResult(exit_code=1, output=b"")
    host.want(host.instance(initContainers=[sidecar("proxy", readinessProbe={"exec": {"command": ["up"]}, "periodSeconds": 1})]))
    await host.until(lambda: host.status().reason == "NotReady", 10)
    assert (host.status().phase, host.status().ready) == ("Running", False)
    host.machine.execs["up",] = ExecResult(exit_code=0, output=b"")
    await host.until(lambda: host.status().ready, 10)


@pytest.mark.parametrize(("code", "phase"), [(0, "Succeeded"), (3, "Failed")])
async def test_work_is_over_when_all_but_them_have_ended(host: Any, code: int, phase: str) -> None:
    wanted = host.instance(initContainers=[sidecar("proxy"), sidecar("logs")], restartPolicy="Never", activeDeadlineSeconds=60)
    host.want(wanted)
    await host.until(lambda: host.status().ready, 10)
    host.machine.finish(host.id(), code)
    await host.until(lambda: host.status().phase == phase, 10)
    assert (ended(host), host.running(), host.status().exit_code) == (["logs", "proxy"], set(), code)
    await host.restart_agent()
    host.want(wanted)
    await asyncio.sleep(400)
    assert (host.status().phase, len(order(host, "start"))) == (phase, 3)


async def test_an_init_container_that_fails_for_good_ends_them(host: Any) -> None:
    host.machine.behaviours["migrate",] = Behaviour(exit_code=4)
    host.want(host.instance(initContainers=[sidecar("proxy"), init("migrate")], restartPolicy="Never"))
    await host.until(lambda: host.status().phase == "Failed", 10)
    assert (host.running(), host.status().exit_code) == (set(), 4)


@pytest.mark.parametrize("is_new", [False, True])
async def test_they_end_last_in_what_is_left_of_the_time(host: Any, is_new: bool) -> None:
    """Also where an agent ends them that knows no template."""
    for command in ("serve", "proxy"):
        host.machine.behaviours[command,] = Behaviour(on_sigterm=None)
    host.want(host.instance(initContainers=[sidecar("proxy"), sidecar("logs")], terminationGracePeriodSeconds=10))
    await host.until(lambda: host.status().ready, 10)
    if is_new:
        await host.restart_agent()
    host.want()
    assert 12 <= await host.until(lambda: not host.machine.records, 60) <= 13
    assert ended(host) == ["main", "main", "logs", "proxy", "proxy"], "signals, to the deaf one two"


async def test_who_names_no_container_means_the_one_that_is_no_sidecar(host: Any) -> None:
    host.want(host.instance(initContainers=[sidecar("proxy")]))
    await host.until(lambda: host.status().ready, 10)
    for name, chosen in (("", "main"), ("proxy", "proxy")):
        await host.agent.sessions.open_exec(host.key(), name, ["sh"], tty=False)
        assert host.machine.sessions[-1][0] == host.id(container=chosen)
    with pytest.raises(InvalidInput, match="several containers: main, proxy"):
        await host.agent.sessions.open_exec(host.key(), "other", ["sh"], tty=False)
    host.machine.write(host.id(), stdout=b"here\n")
    assert [piece async for piece in host.agent.sessions.logs(host.key(), LogOptions())] == [b"here\n"]


async def test_one_has_what_it_asks_for_and_the_others_what_they_do(host: Any) -> None:
    wanted = host.instance(initContainers=[sidecar("proxy"), init("migrate")])
    figures = {name: ContainerResources(cpu_milli=cpu, memory_bytes=cpu) for name, cpu in (("main", 50), ("proxy", 7))}
    host.want(replace(wanted, resources=Resources(containers=figures)))
    await host.until(lambda: host.running() == ids(host, "proxy", "migrate"), 10)
    assert [host.machine.records[id].spec.cpu_milli for id in (host.id(container="proxy"), host.id(container="migrate"))] == [
        7,
        50,
    ]
