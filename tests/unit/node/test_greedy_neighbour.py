"""Beside a greedy namespace, a modest one's starts, copies and restores take at most twice as long as alone."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from tests.doubles.runtime import Behaviour
from tests.unit.node.shared_node import SLOW_S, SharedNode, comes, database, replica
from veil.base.concurrency.work_queue import PARALLEL
from veil.base.types import LogOptions, ReplicaKey
from veil.host.agent.logs import container_logs
from veil.host.agent.logs.files import rotated
from veil.host.agent.machine.image_pulls import PULLS_AT_ONCE
from veil.host.agent.plan.keys import container_id
from veil.host.agent.probing.prober import PROBES_AT_ONCE
from veil.host.runtime.ports import ExecResult
from veil.node.peers.execs import SESSIONS_MAX
from veil.node.peers.logs import READERS_MAX

pytestmark = [pytest.mark.looptime, pytest.mark.long]
LOG_MAX_BYTES = 1024
NETWORK = {"network": "bridge"}


async def modest_times(node: SharedNode) -> dict[str, float]:
    loop, db, probe = asyncio.get_running_loop(), database("modest", "db"), {"exec": {"command": ["check"]}}
    steps = {
        "start": lambda: node.start(db, replica("modest", "web", NETWORK, readinessProbe=probe)),
        "pull and start": lambda: node.start(*(replica("modest", f"new{n}", image=f"new:{n}") for n in range(3))),
        "copy": lambda: node.carry_out("copy", db, "dump"),
        "restore": lambda: node.carry_out("restore", db),
    }
    times = {}
    for name, step in steps.items():
        began_s = loop.time()
        await asyncio.wait_for(step(), 20)
        times[name] = loop.time() - began_s
    return times


async def slow_registry_and_probes(node: SharedNode) -> None:
    """Behind its slow pulls, it asks for an image that the modest one will need."""
    node.machine.execs["hang",] = ExecResult(exit_code=-1, output=b"")
    probe = {"exec": {"command": ["hang"]}, "timeoutSeconds": SLOW_S}
    node.add(*(replica("greedy", f"big{n}", image=f"slow.example/big:{n}") for n in range(2 * PULLS_AT_ONCE)))
    await node.start(*(replica("greedy", f"probed{n}", livenessProbe=probe) for n in range(PROBES_AT_ONCE)))
    node.add(replica("greedy", "same", image="new:0"))


async def slow_jobs(node: SharedNode) -> list[bytes]:
    jobs = [("copy", "slow"), ("copy",), ("restore",)] * 4
    users = [database("greedy", f"slow{n}") for n in range(len(jobs))]
    await node.start(*users)
    return [await node.order(action, user, *hook) for user, (action, *hook) in zip(users, jobs, strict=True)]


async def many_starts(node: SharedNode) -> None:
    node.add(*(replica("greedy", f"many{n}", NETWORK if n % 2 else None) for n in range(PARALLEL)))
    await asyncio.sleep(2)


async def many_slow_stops(node: SharedNode) -> None:
    node.machine.behaviours["deaf",] = Behaviour(on_sigterm=None)
    before, grace = list(node.agent.desired().values()), {"terminationGracePeriodSeconds": 3600}
    await node.start(*(replica("greedy", f"deaf{n}", grace, command=["deaf"]) for n in range(PARALLEL)))
    node.want(*before)
    await comes(lambda: len(node.machine.signals) >= PARALLEL)


@asynccontextmanager
async def endless_logs_and_sessions(node: SharedNode, key: ReplicaKey) -> AsyncIterator[None]:
    async def write() -> None:
        while True:
            node.machine.write(container_id(key, "main"), stdout=b"more\n" * LOG_MAX_BYTES)
            await asyncio.sleep(0.5)

    async def follow() -> None:
        async for _ in node.agent.sessions.logs(key, LogOptions(follow=True)):
            await asyncio.sleep(0.5)

    async def command() -> None:
        await (await node.agent.sessions.open_exec(key, "", ["slow"], tty=False)).end_input()

    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(one()) for one in (write, *[follow] * READERS_MAX, *[command] * SESSIONS_MAX)]
        yield
        assert all([task.cancel() for task in tasks]), "none has ended"  # noqa: C419 - each is cancelled
    assert rotated(node.machine.records[container_id(key, "main")].spec.stdout, 1).exists()


@pytest.mark.parametrize("many_objects", [many_starts, many_slow_stops])
async def test_a_modest_namespace_takes_at_most_twice_as_long(tmp_path: Path, monkeypatch, many_objects) -> None:
    monkeypatch.setattr(container_logs, "LOG_MAX_BYTES", LOG_MAX_BYTES)
    async with SharedNode(tmp_path / "alone") as node:
        alone = await modest_times(node)
    async with SharedNode(tmp_path / "shared") as node:
        await node.start(loud := replica("greedy", "loud"))
        orders = await slow_jobs(node)
        await slow_registry_and_probes(node)
        await many_objects(node)
        async with endless_logs_and_sessions(node, loud.key):
            beside = await modest_times(node)
        steps = {await node.step(order) for order in orders}
    assert {name: (alone[name], took_s) for name, took_s in beside.items() if took_s > 2 * alone[name]} == {}
    assert steps == {"running the hook", "waiting for its turn", "fetching the backup"}
