"""`lifecycle.postStart`: what a container does once it has begun, in virtual time."""

import asyncio
from typing import Any

import pytest

from tests.doubles.runtime import Behaviour
from veil.errors import ContainerFailed, RuntimeUnavailable
from veil.host.agent.probing import after_start
from veil.host.runtime.ports import ExecResult

pytestmark = pytest.mark.looptime

WARM: dict[str, Any] = {"exec": {"command": ["warm", "up"]}}
GOOD, BAD, HANGS = (ExecResult(exit_code=code, output=b"") for code in (0, 1, -1))


def with_hook(host: Any, hook: dict[str, Any], *more: dict[str, Any], policy: str = "Always", **container: Any) -> Any:
    first = {"name": "main", "image": "app:1", "command": ["serve"], "lifecycle": {"postStart": hook}, **container}
    return host.instance(containers=[first, *more], restartPolicy=policy)


def answers(host: Any, result: ExecResult) -> None:
    host.machine.execs["warm", "up"] = result


async def test_it_has_not_started_before_and_the_next_container_waits(host: Any) -> None:
    host.want(with_hook(host, {"sleep": {"seconds": 5}}, {"name": "next", "image": "app:1", "command": ["more"]}))
    await host.until(lambda: host.status().reason == "NotStarted")
    assert (host.running(), host.status().phase, host.status().ready) == ({host.id()}, "Creating", False)
    assert host.status().message == "container main runs; its postStart has not ended yet"
    assert 4 <= await host.until(lambda: host.status().ready, 10) <= 6
    assert host.running() == {host.id(), host.id(container="next")}


async def test_probes_wait_for_it(host: Any) -> None:
    live = {"exec": {"command": ["live"]}, "periodSeconds": 1}
    host.want(with_hook(host, {"sleep": {"seconds": 30}}, livenessProbe=live, readinessProbe=live))
    await host.until(lambda: host.running() == {host.id()})
    await asyncio.sleep(29)
    assert (host.count("exec"), host.status().ready) == (0, False)
    await host.until(lambda: host.status().ready, 10)
    assert host.count("exec") > 0


async def test_one_that_fails_ends_the_container_which_is_tried_again_with_back_off(host: Any) -> None:
    host.machine.behaviours["serve",] = Behaviour(on_sigterm=0)
    answers(host, BAD)
    host.want(with_hook(host, WARM, policy="OnFailure"))
    await host.until(lambda: host.status().restarts == 1, 10)
    assert host.machine.signals[0] == (host.id(), "TERM")
    await host.until(lambda: host.status().reason == "CrashLoopBackOff", 10)
    assert host.status().message.startswith("container main was stopped because its postStart failed; ")
    answers(host, GOOD)
    assert 9 <= await host.until(lambda: host.status().ready, 30) <= 11
    assert host.count("exec") == 3, "once in each run"


async def test_one_that_cannot_be_done_has_failed(host: Any) -> None:
    host.machine.fail_next("exec", ContainerFailed("no such program"))
    host.want(with_hook(host, WARM, policy="Never"))
    await host.until(lambda: host.status().phase == "Failed", 10)
    assert "its postStart failed" in host.status().message


async def test_one_without_end_ends_the_container(host: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    assert after_start.MOST_S == 3600, "longer than anybody warms up"
    monkeypatch.setattr(after_start, "MOST_S", 40.0)
    answers(host, HANGS)
    host.want(with_hook(host, WARM))
    await host.until(lambda: host.running() == {host.id()})
    await asyncio.sleep(39)
    assert (host.status().ready, host.status().restarts) == (False, 0)
    await host.until(lambda: host.status().restarts == 1, 5)


async def test_a_runtime_that_is_away_is_no_failure(host: Any) -> None:
    host.machine.fail_next("exec", RuntimeUnavailable("away"), times=3)
    host.want(with_hook(host, WARM))
    await host.until(lambda: host.status().ready, 10)
    assert (host.status().restarts, host.count("exec")) == (0, 4)


async def test_a_container_that_ended_well_meanwhile_has_ended_well(host: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(after_start, "MOST_S", 10.0)
    answers(host, HANGS)
    host.want(with_hook(host, WARM, policy="OnFailure"))
    await host.until(lambda: host.count("exec") == 1)
    host.machine.finish(host.id(), 0)
    await host.until(lambda: host.status().phase == "Succeeded", 10)
    await asyncio.sleep(30)
    assert (host.status().phase, host.count("start")) == ("Succeeded", 1)


async def test_a_new_agent_does_it_again_only_where_it_had_not_ended(host: Any) -> None:
    answers(host, HANGS)
    host.want(with_hook(host, WARM))
    await host.until(lambda: host.count("exec") == 1)
    await host.restart_agent()
    answers(host, GOOD)
    host.want(with_hook(host, WARM))
    await host.until(lambda: host.status().ready, 10)
    assert host.count("exec") == 2
    await host.restart_agent()
    host.want(with_hook(host, WARM))
    await host.until(lambda: host.status().ready, 10)
    await asyncio.sleep(60)
    assert (host.count("exec"), host.count("start")) == (2, 1)
