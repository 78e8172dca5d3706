"""Whatever fails, a task runs at most once and keeps its record."""

import asyncio
import random

import pytest

from tests.unit.features.task_pools.pool_world import HOME, PoolWorld, eventually
from veil.api.kinds import BARE_POD, POD
from veil.errors import MeshUnavailable, StorageUnavailable
from veil.features.task_pools.links import SILENT_MAX_S
from veil.model.wire.codec import decode
from veil.model.wire.peers.tasks import TasksQuestion

pytestmark = pytest.mark.looptime


async def test_a_home_node_that_has_lost_its_store_learns_what_ended_meanwhile(world: PoolWorld) -> None:
    await world.pool()
    host = await world.place()
    for name in "abc":
        await world.pod(name, "serve")
    await world.until("Running", "Running", "Pending")
    uid, objects = world.get(POD, "a")["metadata"]["uid"], await world.stop()
    host.finish()
    await asyncio.sleep(1)
    world.start(objects)
    assert world.get(POD, "a")["metadata"]["uid"] == uid
    await world.until("Succeeded", "Succeeded", "Running")
    assert world.starts == 3


async def test_a_lost_host_fails_its_pod_and_only_a_job_tries_again(world: PoolWorld) -> None:
    await world.pool()
    host = await world.place()
    await world.pod("a", "serve")
    await world.job("b", "serve", backoffLimit=1)
    await world.until("Running", "Running")
    host.is_cut_off = True
    await asyncio.sleep(SILENT_MAX_S + 3)
    assert world.pods() == ["Running", "Running"], "its lease holds"
    other = await world.place()
    await world.until("Failed", "Running")
    assert (world.pods("reason")[0], len(other.machine.records)) == ("NodeLost", 1)
    host.is_cut_off = False
    await eventually(lambda: not host.machine.records)
    other.end_slots()
    await world.until("Failed", "Failed")
    assert world.starts == 3


@pytest.mark.long(in_ci=True)
async def test_a_task_whose_answer_was_lost_with_its_host_gets_no_other(world: PoolWorld) -> None:
    await world.pool()
    host = await world.place()

    def cut() -> None:
        if host.slots.records and not host.is_cut_off:
            host.is_cut_off = True
            raise MeshUnavailable("reset")

    world.after_answer = cut
    await world.pod("a")
    await eventually(lambda: host.is_cut_off)
    world.start(await world.stop())
    await world.place()
    await world.until("Failed")
    assert world.starts == 1


async def test_a_task_that_its_host_never_accepted_gets_another_slot(world: PoolWorld) -> None:
    await world.pool()
    (await world.place()).end_slots()
    await world.pod("a")
    await asyncio.sleep(1)
    await world.place()
    await world.until("Succeeded")


@pytest.mark.parametrize(("action", "limit", "phase"), [("Ignore", 0, "Running"), ("FailJob", 6, "Failed")])
@pytest.mark.long
async def test_a_lost_slot_is_a_disruption(world: PoolWorld, action: str, limit: int, phase: str) -> None:
    await world.pool()
    host, rule = await world.place(), {"action": action, "onPodConditions": [{"type": "DisruptionTarget"}]}
    await world.job("a", "serve", backoffLimit=limit, podFailurePolicy={"rules": [rule]})
    await world.until("Running")
    host.end_slots()
    await world.place()
    await asyncio.sleep(2)
    assert (world.pods(), world.starts) == ([phase], 1 + (phase == "Running"))


async def test_a_late_question_starts_nothing_again(world: PoolWorld) -> None:
    await world.pool()
    host = await world.place()
    await world.pod("a")
    await world.until("Succeeded")
    await world.delete(BARE_POD, "a")
    await eventually(lambda: not host.slots.records)
    await host.serve(HOME, next(one for one in world.questions if decode(one, TasksQuestion).start))
    await asyncio.sleep(1)
    assert world.starts == 1


async def test_full_disks_lose_no_end(world: PoolWorld) -> None:
    await world.pool()
    host = await world.place()
    await world.pod("a", "serve")
    await world.until("Running")
    for journal in (host.journal, world.journal):
        journal._database.execute("PRAGMA query_only=ON")
    with pytest.raises(StorageUnavailable):
        await world.pod("b")
    host.finish()
    for journal in (host.journal, world.journal):
        await asyncio.sleep(2)
        journal._database.execute("PRAGMA query_only=OFF")
        host.slots.set_desired(host.held)
    await world.until("Succeeded")
    assert world.starts == 1


@pytest.mark.parametrize("by", ["namespace", "workload"])
@pytest.mark.long
async def test_a_task_ends_when_its_name_is_another_s(world: PoolWorld, by: str) -> None:
    await world.pool()
    host = await world.place()
    await world.pod("a", "serve")
    await world.until("Running")
    task = world.store.delete("Workload", "default", "a")
    await eventually(lambda: world.store.find("Workload", "default", "a"))  # the chain was only read anew
    if by == "namespace":
        world.life = "second"
        world.store.delete("Workload", "default", "a")
    else:
        world.store.put({**(task or {}), "status": {}})
    await eventually(lambda: not host.machine.records)
    assert not world.journal.task_objects.names()
    assert bool(world.store.find("Workload", "default", "a")) == (by == "workload")


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(1, 12))])
async def test_restarts_and_lost_answers_at_any_moment(world: PoolWorld, seed: int) -> None:
    dice = random.Random(seed)

    def lose_some() -> None:
        if dice.random() < 0.2:
            raise MeshUnavailable("reset")

    await world.pool()
    host, world.after_answer = await world.place(), lose_some
    for number in range(8):
        await world.pod(f"p{number}")
        await asyncio.sleep(dice.choice([0, 0.015, 0.035, 0.055, 1.04]))
        if dice.random() < 0.5:
            world.start(await world.stop())
        else:
            await host.stop()
            await host.start()
    await world.until(*["Succeeded"] * 8)
    assert world.starts == 8
