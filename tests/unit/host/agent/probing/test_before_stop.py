"""`lifecycle.preStop`: what a container does before it is told to end, in virtual time."""

from dataclasses import replace
from typing import Any

import pytest

from tests.doubles.runtime import Behaviour
from veil.host.agent.plan.lifecycle import Hook, SleepAction, hook_of
from veil.host.agent.plan.probes import ExecAction, HttpAction
from veil.host.runtime.ports import ExecResult

pytestmark = pytest.mark.looptime

DRAIN = {"exec": {"command": ["nodetool", "drain"]}}


def with_hook(host: Any, hook: dict[str, Any], **template: Any) -> Any:
    desired = host.instance(terminationGracePeriodSeconds=10, **template)
    (container,) = desired.spec["containers"]
    return replace(desired, spec={**desired.spec, "containers": [{**container, "lifecycle": {"preStop": hook}}]})


async def ended_after(host: Any) -> float:
    """How long the container went on once it was not wanted."""
    await host.until(lambda: host.running() == {host.id()})
    host.want()
    return float(await host.until(lambda: not host.machine.records, 60))


async def test_what_is_done_takes_a_part_of_the_grace_period(host: Any) -> None:
    host.want(with_hook(host, {"sleep": {"seconds": 4}}))
    assert 4 <= await ended_after(host) < 5
    host.want(with_hook(host, {"sleep": {"seconds": 60}}))
    assert 10 <= await ended_after(host) < 13


async def test_a_command_is_run_once_before_the_signal(host: Any) -> None:
    host.want(with_hook(host, DRAIN))
    assert await ended_after(host) < 2
    order = [name for name, of in host.machine.calls if of == host.id() and name in ("exec", "stop")]
    assert order == ["exec", "stop"]


async def test_one_that_fails_or_hangs_keeps_nothing_from_ending(host: Any) -> None:
    for code, most_s in ((3, 2), (-1, 13)):
        host.machine.execs["nodetool", "drain"] = ExecResult(exit_code=code, output=b"")
        host.want(with_hook(host, DRAIN))
        assert await ended_after(host) < most_s


async def test_a_container_that_ends_by_itself_does_not_do_it(host: Any) -> None:
    host.machine.behaviours["serve",] = Behaviour(exit_code=0)
    host.want(with_hook(host, {"sleep": {"seconds": 5}}, restartPolicy="Never"))
    await host.until(lambda: host.status().phase == "Succeeded", 30)
    host.want()
    assert await host.until(lambda: not host.machine.records, 60) < 1


def test_its_forms() -> None:
    ports = [{"name": "web", "containerPort": 80}]

    def read(hook: dict[str, Any]) -> Any:
        return hook_of({"ports": ports, "lifecycle": {"preStop": hook}}, Hook.PRE_STOP)

    assert read(DRAIN) == ExecAction(("nodetool", "drain"))
    assert read({"httpGet": {"port": "web", "path": "/bye"}}) == HttpAction(80, "/bye")
    assert read({"sleep": {"seconds": 3}}) == SleepAction(3)
    assert hook_of({}, Hook.PRE_STOP) is None
    with pytest.raises(ValueError, match="preStop"):
        read({"tcpSocket": {"port": 80}})
