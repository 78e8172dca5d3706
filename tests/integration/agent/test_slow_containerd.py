"""A containerd that misses the deadline of each kind of call once is slow, not broken: the Instance runs once, and ends."""

import asyncio
from dataclasses import replace
from functools import partial
from typing import Any

import pytest

from tests.integration.agent.containerd_machine import Machine, desired
from tests.integration.held import HELD_DEADLINE_S, held
from tests.waiting import ENOUGH_S, until
from veil.host.agent.backoff import after_failure
from veil.host.agent.machine import image_pulls
from veil.host.runtime.containerd.connection import ContainerdConnection, unreachable
from veil.host.runtime.containerd.tasks import Tasks

pytestmark = pytest.mark.runtime


@pytest.mark.parametrize("has_acted", [False, True], ids=["before it acts", "before it answers"])
async def test_containerd_is_held_at_each_step(machine: Machine, monkeypatch: pytest.MonkeyPatch, has_acted: bool) -> None:
    call, daemon, steps = ContainerdConnection.call, machine.private.process, list[str]()
    assert daemon is not None
    holding = asyncio.Lock()

    async def slow_call(connection: ContainerdConnection, service: str, name: str, /, **fields: Any) -> Any:
        if f"{service}.{name}" in steps:
            return await call(connection, service, name, **fields)
        steps.append(f"{service}.{name}")
        if has_acted:
            await call(connection, service, name, **fields)
            service, name, fields = "version", "Version", {}
        async with holding:
            with held(daemon.pid):
                return await call(connection, service, name, **fields | {"deadline_s": HELD_DEADLINE_S})

    (key,) = wanted = desired(1)
    with monkeypatch.context() as slow:
        slow.setattr(
            image_pulls, "after_failure", partial(after_failure, first_s=HELD_DEADLINE_S)
        )  # the pause after two unfinished pulls
        slow.setattr(ContainerdConnection, "call", slow_call)
        machine.agent.set_desired(wanted)
        await until(lambda: machine.agent.statuses()[key].ready, despite=(KeyError,), state=steps.copy)
        assert (machine.agent.statuses()[key].restarts, len(await machine.said(key, 1))) == (0, 1), steps
        machine.agent.set_desired({})
        await until(lambda: not machine.agent.statuses(), state=steps.copy)
    assert {"containers.Create", "tasks.Create", "tasks.Start", "tasks.Kill", "containers.Delete"} <= set(steps)
    assert await machine.runtime.list() == []


async def test_work_that_ends_before_its_start_is_answered_runs_once(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    start = Tasks.start

    async def unanswered_start(tasks: Tasks, id: str) -> int:
        monkeypatch.setattr(Tasks, "start", start)
        await start(tasks, id)
        await tasks.wait(id, timeout_s=ENOUGH_S)
        raise unreachable(machine.private.socket, "tasks.Start: DEADLINE_EXCEEDED")

    monkeypatch.setattr(Tasks, "start", unanswered_start)
    ((key, instance),) = desired(1).items()
    container = instance.spec["containers"][0] | {"command": ["echo", "done"]}
    machine.agent.set_desired({key: replace(instance, spec={"containers": [container], "restartPolicy": "Never"})})
    await until(lambda: machine.agent.statuses()[key].phase == "Succeeded", despite=(KeyError,))
    assert await machine.said(key, 1) == ["done"]
