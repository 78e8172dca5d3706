"""The agent on real processes: what is killed runs again, and an agent that was killed finds its containers again."""

import asyncio
import os
import signal
import sys
import time
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import psutil
import pytest

from tests.doubles.disk_key import DISK_KEY
from tests.integration.agent import agent_process
from tests.waiting import ENOUGH_S, until
from veil.base.types import LogOptions, SystemClock
from veil.host.agent.agent import Agent, AgentSetup
from veil.host.runtime.ports import Container, ContainerState
from veil.host.runtime.process import ProcessRuntime
from veil.model.store.journal import Journal

FOREVER = "echo here; exec sleep 1000"


class Machine:
    """A directory with containers, journal and logs, and an agent in this process."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.runtime = ProcessRuntime(directory / "containers")
        self.statuses: list[Any] = []
        self.agent: Agent | None = None

    async def start(self) -> Agent:
        await self.runtime.start_driver()
        self.journal = Journal(self.directory / "journal.db", DISK_KEY)
        self.agent = Agent(
            self.runtime,
            self.journal,
            SystemClock(),
            self.directory / "logs",
            lambda key, status: self.statuses.append(status),
            setup=AgentSetup(node="n1"),
        )
        await self.agent.start()
        return self.agent

    async def close(self) -> None:
        if self.agent is not None:
            self.agent.set_desired({})
            await self.until(lambda views: not views, 15)
            await self.agent.close()
            self.journal.close()
        await self.runtime.close()

    async def pids(self) -> dict[str, int]:
        """Returns the pid of each container's command. It waits for those that start: until then they show their shim's."""

        async def of_commands() -> dict[str, int]:
            pids = {view.id: view.pid for view in await self.runtime.list()}
            return {} if any("veil-shim" in psutil.Process(pid).cmdline() for pid in pids.values()) else pids

        found: dict[str, int] = await until(of_commands)
        return found

    async def started(self) -> dict[str, float]:
        """When each run began: another time is another run (a pid can be the shim's for a moment)."""
        return {view.id: view.started_s for view in await self.runtime.list() if view.state is ContainerState.RUNNING}

    async def until(self, condition: Callable[[list[Container]], Any], timeout_s: float = 30.0) -> float:
        async def holds() -> object:
            return condition(await self.runtime.list())

        began_s = time.monotonic()
        await until(holds, timeout_s)
        return time.monotonic() - began_s


@pytest.fixture
async def machine(tmp_path: Path) -> AsyncIterator[Machine]:
    made = Machine(tmp_path)
    yield made
    await made.close()


def runs(count: int) -> Callable[[list[Container]], bool]:
    return lambda views: [view.state for view in views] == [ContainerState.RUNNING] * count


async def test_the_runtimes_event_alone_restarts_a_killed_container(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.host.agent.agent.RESYNC_S", 3600.0)
    agent = await machine.start()
    agent.set_desired({wanted.key: wanted for wanted in (agent_process.desired(number, FOREVER) for number in range(3))})
    await machine.until(runs(3), ENOUGH_S)
    for id, pid in (await machine.pids()).items():
        os.kill(pid, signal.SIGKILL)
        await machine.until(lambda views, id=id, pid=pid: back(views, id, pid), ENOUGH_S)
    await until(lambda: [status.restarts for status in agent.statuses().values()] == [1, 1, 1])


def back(views: list[Container], id: str, pid: int) -> bool:
    return any(view.id == id and view.state is ContainerState.RUNNING and view.pid != pid for view in views)


async def test_a_killed_agent_finds_its_containers_again(machine: Machine) -> None:
    former = await asyncio.create_subprocess_exec(sys.executable, "-m", agent_process.__name__, str(machine.directory), "4")
    try:
        await machine.until(runs(4), 30)
    finally:
        former.kill()
        await former.wait()
    before = await machine.started()
    assert len(before) == 4
    victim, pid = min((await machine.pids()).items())
    os.kill(pid, signal.SIGKILL)
    await machine.until(lambda views: any(view.id == victim and view.state is ContainerState.EXITED for view in views))

    agent = await machine.start()
    agent.set_desired({one.key: one for one in (agent_process.desired(number, FOREVER) for number in range(4))})
    await machine.until(runs(4))
    await asyncio.sleep(0.5)
    after = await machine.started()
    assert {id for id in before if after[id] == before[id]} == set(before) - {victim}, "adopted, not restarted"
    while len(agent.statuses()) < 4:
        await asyncio.sleep(0.01)
    assert sorted(status.restarts for status in agent.statuses().values()) == [0, 0, 0, 1]


async def test_removal_and_logs(machine: Machine) -> None:
    agent = await machine.start()
    one = agent_process.desired(1, "echo out; echo err >&2; trap 'exit 0' TERM; while :; do sleep 0.05; done")
    agent.set_desired({one.key: one})
    await machine.until(runs(1))
    pieces = b""
    async with asyncio.timeout(ENOUGH_S):
        while pieces != b"out\nerr\n":
            pieces = b"".join([piece async for piece in agent.sessions.logs(one.key, LogOptions())])
            await asyncio.sleep(0.01)
    (pid,) = (await machine.pids()).values()
    agent.set_desired({})
    await machine.until(lambda views: not views)
    assert not psutil.pid_exists(pid)
    await until(lambda: not list((machine.directory / "logs").iterdir()), every_s=0.01)


async def test_a_crash_loop_backs_off(machine: Machine) -> None:
    agent = await machine.start()
    one = agent_process.desired(1, "exit 3")
    agent.set_desired({one.key: one})
    await until(lambda: machine.statuses and machine.statuses[-1].reason == "CrashLoopBackOff", every_s=0.01)
    await asyncio.sleep(0.5)
    status = machine.statuses[-1]
    assert (status.phase, status.exit_code, status.restarts) == ("Creating", 3, 1)
