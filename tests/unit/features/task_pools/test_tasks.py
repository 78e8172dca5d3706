"""What users see of pools and their tasks."""

import asyncio
from contextlib import suppress
from typing import Any

import pytest

from tests.doubles.api import FakeExecs
from tests.doubles.calls import calls
from tests.doubles.clocks import LoopClock
from tests.unit.features.task_pools.pool_world import HOME, USER, PoolWorld, eventually, pod_spec, target
from veil.api.kinds import BARE_POD, CONFIGMAP, JOB, POD, TASKPOOL
from veil.api.restarts import PodRestarts
from veil.api.verbs import listing
from veil.base.types import Obj, PeerId
from veil.errors import Conflict, DeadlineExceeded, Forbidden, ManifestInvalid
from veil.features.task_pools import writer
from veil.features.task_pools.sizing import GROW_AFTER_S
from veil.model.manifest.kubernetes.task_pools import SLOTS_MAX, is_task
from veil.model.wire.objects import BODY_MAX_BYTES

pytestmark = pytest.mark.looptime


async def test_tasks_take_turns_in_a_slot_and_leave_nothing_behind(world: PoolWorld) -> None:
    await world.pool()
    host = await world.place()
    for name in "abc":
        await world.pod(name, "serve")
    assert world.pods() == ["Pending"] * 3
    await world.until("Running", "Running", "Pending")
    host.finish(3)
    await world.until("Failed", "Failed", "Running")
    assert world.get(POD, "a")["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"] == 3
    for name in "abc":
        await world.delete(BARE_POD, name)
    await asyncio.sleep(3)
    assert (len(world.chain.applied), world.chain.deleted) == (1, [])
    assert [phase for _, phase in host.told if phase != "gone"] == ["Running"], "placement hears of no task"
    assert not any((host.machine.records, host.journal.hosted_tasks.all(), world.journal.task_objects.names()))
    assert not any((host.slots._present, host.desk._homes[HOME].sent, world.tasks.links._links[host.peer].runs))
    assert not any((host.directory / "logs").iterdir())


async def test_a_finished_pod_keeps_its_log_and_accepts_labels_but_no_other_spec(world: PoolWorld) -> None:
    await world.pool()
    host = await world.place()
    await world.pod("a")
    await world.until("Succeeded")
    await world.patch(BARE_POD, "a", metadata={"labels": {"checked": "yes"}, "annotations": {"note": "kept"}})
    with pytest.raises(ManifestInvalid, match="immutable"):
        await world.patch(BARE_POD, "a", spec=pod_spec("other"))
    await host.stop()
    await host.start()
    world.start(await world.stop())
    await asyncio.sleep(3)
    metadata = world.get(POD, "a")["metadata"]
    assert (metadata["labels"]["checked"], metadata["annotations"]["note"]) == ("yes", "kept")
    assert (await world.log("a"), world.starts, host.machine.records) == (b"done\n", 1, {})


async def test_a_job_runs_its_completions_and_expires(world: PoolWorld) -> None:
    await world.pool()
    await world.place()
    await world.job("work", completions=3, parallelism=2, ttlSecondsAfterFinished=5)
    assert len(world.pods()) == 2
    await eventually(lambda: "completionTime" in world.get(JOB, "work")["status"])
    assert world.get(JOB, "work")["status"]["succeeded"] == world.starts == 3
    await asyncio.sleep(5)
    world.tasks.lifecycle.expire()
    await world.until()


async def test_a_deleted_pod_of_a_job_is_a_failed_try_and_no_restart(world: PoolWorld) -> None:
    await world.pool()
    host = await world.place()
    await world.job("work", "serve", backoffLimit=0)
    await world.until("Running")
    restarts, (run,) = PodRestarts(world.store, FakeExecs(), LoopClock()), world.tasks.records.instances(("default", "work"))
    with pytest.raises(Conflict, match="at most once"):
        await restarts.begin(run)
    await restarts.replace(run, grace_s=None)
    await eventually(lambda: not host.machine.records)
    assert (world.pods(), world.get(JOB, "work")["status"]["failed"], world.starts) == ([], 1, 1)


@pytest.mark.long
async def test_a_list_by_labels_makes_pods_only_of_the_tasks_that_have_them(
    world: PoolWorld, monkeypatch: pytest.MonkeyPatch
) -> None:
    await world.pool()
    await world.job("a", parallelism=3)
    await world.job("b", template={"metadata": {"labels": {"step": "b"}}, "spec": pod_spec()})
    await world.create(BARE_POD, "c", pod_spec(), labels={"step": "c"})
    made = calls(monkeypatch, listing, "served")
    for labels in ("job-name=b", "step=b", "step=c"):
        (found,) = world.verbs.select(USER, target(POD), {"labelSelector": labels})
        assert found["metadata"]["name"].startswith(labels[-1])
    assert len(made) <= 6


async def test_a_finalizer_keeps_a_deleted_task(world: PoolWorld) -> None:
    await world.pool()
    await world.create(BARE_POD, "a", pod_spec(), finalizers=["example.org/keep"])
    await world.delete(BARE_POD, "a")
    assert "deletionTimestamp" in world.get(POD, "a")["metadata"]
    await world.patch(BARE_POD, "a", metadata={"finalizers": None})
    assert not world.pods() + world.journal.task_objects.names()


async def test_a_task_that_lacks_an_object_lets_others_pass(world: PoolWorld) -> None:
    await world.pool()
    await world.place()
    await world.pod("a", volumes=[{"name": "files", "configMap": {"name": "late"}}])
    await world.pod("b")
    await world.until("Pending", "Succeeded")
    assert world.pods("reason")[0] == "ObjectMissing"
    await world.create(CONFIGMAP, "late", {"data": {"a": "b"}})
    await world.until("Succeeded", "Succeeded")
    world.store.put(world.store.get("ConfigMap", "default", "late") | {"spec": {"data": {"a": "b" * BODY_MAX_BYTES}}})
    await world.pod("c", volumes=[{"name": "files", "configMap": {"name": "late"}}])
    await world.until("Succeeded", "Succeeded", "Failed")


async def test_what_the_pool_cannot_run_is_placed_and_its_author_is_told(
    world: PoolWorld, monkeypatch: pytest.MonkeyPatch
) -> None:
    said: list[str] = []
    monkeypatch.setattr(writer, "remark", said.append)
    await world.pool(selector="!alone")
    cases: list[tuple[Obj, Obj, str]] = [
        ({"restartPolicy": "Always"}, {}, ""),
        ({}, {"labels": {"alone": "yes"}}, ""),
        ({}, {"labels": {"veil.dev/cronjob": "nightly"}}, ""),
        ({"cpu": "201m"}, {}, "more cpu"),
        ({"nodeSelector": {"site": "a"}}, {}, "nodeSelector"),
        ({"runtimeClassName": "gvisor"}, {}, "runtime class"),
        ({"hostPID": True}, {}, "hostPID"),
        ({"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "other"}}]}, {}, "the claim other"),
        ({"volumes": [{"name": "v", "dataset": {"name": "scans"}}]}, {}, "the dataset scans"),
    ]
    for number, (spec, metadata, why) in enumerate(cases):
        await world.create(BARE_POD, f"p{number}", pod_spec(**spec), **metadata)
        assert why in said.pop() if why else not said
    world.homes.insert(0, PeerId(bytes(32)))
    await world.pod("second")
    assert "homePeers" in said.pop()
    assert not any(map(is_task, world.store.list("Workload")))


@pytest.mark.long
async def test_a_namespace_has_a_limited_number_of_pods(world: PoolWorld, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(writer, "PODS_MAX", 3)
    await world.pool()
    await world.job("work", completions=3)
    with pytest.raises(Forbidden, match="exceeded quota"):
        await world.pod("a")
    await world.delete(JOB, "work")
    await world.pod("a")


async def test_a_wrong_pool_is_refused_by_its_own_fields(world: PoolWorld) -> None:
    wrong = {"maxSlots": SLOTS_MAX + 1, "minSlots": 2, "idleSeconds": "soon", "slot": {}, "selector": "a in", "replicas": 1}
    for field, value in (wrong | {"volumes": [{"name": "v", "emptyDir": {}}]}).items():
        with pytest.raises(ManifestInvalid, match=f"spec.{field}"):
            await world.pool(**{field: value})
    world.has_pools = False
    with pytest.raises(Forbidden, match="older nodes"):
        await world.pool()


async def slots_after(world: PoolWorld, delay_s: float) -> Any:
    await world.sizing.sync()
    await asyncio.sleep(delay_s + 0.1)
    await world.sizing.sync()
    return world.get(TASKPOOL, "pool")["status"]["slots"]


async def test_a_pool_grows_and_shrinks_within_its_bounds_and_keeps_a_busy_slot(world: PoolWorld) -> None:
    await world.pool(maxSlots=3, idleSeconds=5)
    assert await slots_after(world, 5) == 0
    await world.pod("a", "serve")
    assert await slots_after(world, 0) == 1
    await world.job("b", "serve", parallelism=8)
    assert await slots_after(world, GROW_AFTER_S) == 1, "it asks for no more while a slot has no node"
    await world.place()
    assert (await slots_after(world, 1), await slots_after(world, GROW_AFTER_S)) == (1, 3)
    await world.place(1)
    await eventually(lambda: world.starts == 4)
    await world.patch(TASKPOOL, "pool", spec={"minSlots": 1, "maxSlots": 1})
    world.pin_template()
    assert await slots_after(world, 5) == 2
    await world.delete(JOB, "b")
    await world.delete(BARE_POD, "a")
    assert await slots_after(world, 5) == 1


async def test_a_slot_gets_no_task_while_its_return_may_still_reach_the_chain(world: PoolWorld) -> None:
    await world.pool(idleSeconds=1)
    await world.place()
    world.chain.faults.append(DeadlineExceeded("no receipt"))
    with suppress(DeadlineExceeded):
        await slots_after(world, 1)
    await world.pod("a")
    await asyncio.sleep(3)
    assert not world.starts
