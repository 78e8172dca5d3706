"""What can change of a workload while it runs on, and how the chain gets to know that work has ended."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any
from unittest.mock import AsyncMock

import pytest

from tests.doubles.api import a_workload, an_instance
from tests.doubles.clocks import HandClock
from tests.unit.secrecy.objects.world import HELLO, cluster, envelope_of, valid
from veil.base.types import Obj
from veil.model.manifest.ending import ended
from veil.model.rollout.instance import desired_of, new_instance
from veil.model.rollout.runs import LABEL_CRONJOB
from veil.model.rollout.trial_limits import TRIAL_LIFE_MAX_S, TRIAL_WAIT_MAX_S
from veil.model.wire.objects import KINDS
from veil.model.wire.scalars import LABELS_MAX
from veil.node.records.endings import Endings
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.reader import ChainReader

AT_S = 1_700_000_000


@pytest.fixture
async def world() -> AsyncIterator[Any]:
    async with cluster() as started:
        yield started


def a_job(**spec: Any) -> Obj:
    job = a_workload(replicas=1, parallelism=1, **spec)
    job["spec"]["template"]["restartPolicy"] = "Never"
    return job


def template_generation(world: Any) -> int:
    row = world.first.projection.object(KINDS["Workload"], HELLO)
    return int(row.template_generation)


async def written(world: Any, obj: Obj, live: Obj | None = None) -> Obj:
    """Written by the first node, and there as its store has it."""
    made: Obj = world.first.store.put(await world.first.writer.apply(valid(obj), live))
    return made


async def test_pausing_and_running_fewer_at_a_time_are_no_new_template(world: Any) -> None:
    made = await written(world, a_job())
    changed = await written(world, a_job(paused=True, ttlSecondsAfterFinished=5), made)
    assert (template_generation(world), changed["metadata"]["generation"]) == (1, 2)
    assert (changed["spec"]["paused"], changed["spec"]["ttlSecondsAfterFinished"]) == (True, 5)
    assert changed["metadata"]["labels"] == {"app": "hello"}
    assert (envelope_of(world.first).steering.paused, envelope_of(world.first).steering.ttl_s) == (True, 5)


async def test_work_that_has_ended_is_recorded_and_deleted_in_time(world: Any) -> None:
    node, clock, mine = world.first, HandClock(float(AT_S)), [True]
    endings = Endings(
        node.store,
        clock,
        acts=lambda of: mine[0],
        is_cronjob_gone=AsyncMock(return_value=True),
        apply=node.writer.apply,
        delete=node.writer.delete,
    )
    made = await written(world, a_job(ttlSecondsAfterFinished=60))
    before = envelope_of(node)
    node.store.put(an_instance(phase="Running"))
    await endings.sync()
    assert envelope_of(node) == before
    node.store.put(an_instance(phase="Succeeded"))
    mine[0] = False
    await endings.sync()
    assert envelope_of(node) == before, "another home node acts"
    mine[0] = True
    await endings.sync()
    after = envelope_of(node)
    assert (after.resources, after.body, template_generation(world)) == (before.resources, before.body, 1)
    await world.settle()
    other = world.others[0]
    await ChainReader(other.store, other.projection, Contents(other.mesh, other.identity, other.projection), other.mesh).sync()
    seen = other.store.get("Workload", "default", "hello")
    assert (ended(seen), desired_of(seen).is_over) == ((1, 1, "AllSucceeded", AT_S), True)
    node.store.put({**made, "metadata": {**made["metadata"], "generation": 2}, "status": seen["status"]})
    blocks = len(world.ledger.blocks)
    clock.time_s += 59
    await endings.sync()
    assert len(world.ledger.blocks) == blocks, "it is written once"
    clock.time_s += 1
    await endings.sync()
    assert node.projection.object(KINDS["Workload"], HELLO) is None


async def test_runs_go_with_their_cronjob_whoever_acted_for_it(world: Any) -> None:
    node, name = world.first, "backup-29500000"
    deleted: list[str] = []

    async def delete(run: Obj) -> bool:
        deleted.append(run["metadata"]["name"])
        return True

    endings = Endings(
        node.store,
        HandClock(float(AT_S)),
        acts=lambda of: True,
        is_cronjob_gone=AsyncMock(return_value=True),
        apply=node.writer.apply,
        delete=delete,
    )
    for called, cronjob in ((name, "backup"), ("hello", "backup"), ("kept-29500000", "kept")):
        run = a_job()
        run["metadata"] = {"name": called, "namespace": "default", "generation": 1, "labels": {LABEL_CRONJOB: cronjob}}
        node.store.put(run)
    for cronjob in ("kept", "backup"):
        node.store.put({"kind": "CronJob", "metadata": {"name": cronjob, "namespace": "default"}, "spec": {}})
    await endings.sync()
    assert deleted == []
    node.store.delete("CronJob", "default", "backup")
    endings._is_cronjob_gone.side_effect = [False, True]
    await endings.sync()
    assert deleted == [], "only the store lacks it"
    await endings.sync()
    assert deleted == [name], "the other one only has its label"


@pytest.mark.looptime
@pytest.mark.parametrize(
    ("phase", "spec", "expected"),
    [
        ("Succeeded", {}, ["backup-1"]),
        ("Succeeded", {"successfulJobsHistoryLimit": 4}, []),
        ("Succeeded", {"successfulJobsHistoryLimit": 0}, ["backup-1", "backup-2", "backup-3"]),
        ("Succeeded", {"successfulJobsHistoryLimit": 1}, []),
        ("Running", {}, []),
    ],
)
async def test_the_oldest_run_is_deleted_while_a_success_is_recorded(
    world: Any, phase: str, spec: Obj, expected: list[str]
) -> None:
    store = world.first.store
    deleted: list[str] = []
    deleted_while_recording: list[str] = []

    async def delete(run: Obj) -> bool:
        deleted.append(run["metadata"]["name"])
        return True

    async def apply(wanted: Any, live: Obj | None, on_sending: Any) -> Obj:
        await asyncio.sleep(0.001)
        assert deleted == [], "the record's contents are still being copied"
        on_sending()
        await asyncio.sleep(0.001)
        deleted_while_recording.extend(deleted)
        return {}

    job = await world.first.writer.apply(valid(a_job()), None)
    complete = {"conditions": [{"type": "Complete", "status": "True"}]}
    for name in ("other-0", "backup-1", "backup-2", "backup-3", "backup-4"):
        run = job | ({} if name == "backup-4" else {"status": complete})
        run["metadata"] = {"name": name, "namespace": "default", "generation": 1, "labels": {LABEL_CRONJOB: name[:-2]}}
        stored = store.put(run)
    store.put(new_instance(stored, desired_of(stored).generation, 0) | {"status": {"phase": phase}})
    for cronjob in ("other", "backup"):
        store.put({"kind": "CronJob", "metadata": {"name": cronjob, "namespace": "default"}, "spec": {"workload": {}} | spec})
    await Endings(store, HandClock(), acts=lambda of: True, is_cronjob_gone=AsyncMock(), apply=apply, delete=delete).sync()
    assert deleted_while_recording == deleted == expected


async def test_a_workload_whose_labels_leave_no_room_stays_as_it_is(world: Any) -> None:
    node = world.first
    endings = Endings(
        node.store,
        HandClock(float(AT_S)),
        acts=lambda of: True,
        is_cronjob_gone=AsyncMock(return_value=True),
        apply=node.writer.apply,
        delete=node.writer.delete,
    )
    full = a_job()
    del full["spec"]["parallelism"]
    full["metadata"]["labels"] = {f"a{number}": "" for number in range(LABELS_MAX)}
    await written(world, full)
    node.store.put(an_instance(phase="Succeeded"))
    before = envelope_of(node)
    await endings.sync()
    assert envelope_of(node) == before


async def test_a_trial_that_is_left_over_is_deleted_in_time(world: Any) -> None:
    store, clock, mine, deleted = world.first.store, HandClock(), [True], list[str]()

    async def delete(obj: Obj) -> bool:
        deleted.append(obj["metadata"]["name"])
        return True

    endings = Endings(
        store,
        clock,
        acts=lambda of: mine[0],
        is_cronjob_gone=AsyncMock(return_value=True),
        apply=world.first.writer.apply,
        delete=delete,
    )
    store.put(a_workload("left", trial=True))
    store.put(a_workload("real"))
    await endings.sync()
    clock.time_s += TRIAL_WAIT_MAX_S
    store.put(a_workload("young", trial=True))
    await endings.sync()
    assert deleted == [], "its node may still wait for the answer"
    clock.time_s, mine[0] = clock.time_s + TRIAL_LIFE_MAX_S - TRIAL_WAIT_MAX_S, False
    await endings.sync()
    assert deleted == [], "another home node acts"
    mine[0] = True
    await endings.sync()
    assert deleted == ["left"]
