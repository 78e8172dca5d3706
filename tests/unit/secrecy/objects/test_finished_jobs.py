"""A finished Job runs again only when its pods are changed, and finished work never because a home node supplies it."""

from collections.abc import AsyncIterator
from copy import deepcopy
from typing import Any

import pytest

from tests.unit.model.rollout.objects import NOW, condition, instance
from tests.unit.secrecy.objects.world import World, cluster, valid
from veil.base.types import Obj
from veil.cluster.channel.remarks import remarks_heard
from veil.errors import Forbidden
from veil.model.manifest.ending import WorkOutcome
from veil.model.manifest.kubernetes.jobs import workload_of
from veil.model.manifest.withheld import WITHHELD, spec_without
from veil.model.rollout.instance import desired_of, observed_of
from veil.model.rollout.plan import plan
from veil.model.rollout.status import workload_status
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.reader import ChainReader
from veil.secrecy.objects.resealing import Resealing

NAMED = {"name": "hello", "namespace": "default"}
CLAIM = {
    "apiVersion": "veil.dev/v1alpha1",
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "files", "namespace": "default"},
    "spec": {"resources": {"requests": {"storage": "1Gi"}}},
}
CHANGES: list[Obj] = [
    {"activeDeadlineSeconds": 900},
    {"backoffLimit": 9},
    {"parallelism": 3},
    {"parallelism": 3, "activeDeadlineSeconds": 900},
    {"podFailurePolicy": {"rules": [{"action": "FailJob", "onExitCodes": {"operator": "In", "values": [3]}}]}},
    {"pod": {"nodeSelector": {"zone": "a"}}},
]


@pytest.fixture
async def world() -> AsyncIterator[World]:
    async with cluster(1) as started:
        yield started


def a_job(image: str = "busybox", pod: Obj | None = None, **spec: Any) -> Obj:
    pods = {"restartPolicy": "Never", "containers": [{"name": "main", "image": image}], **(pod or {})}
    return workload_of({"metadata": dict(NAMED), "spec": {"activeDeadlineSeconds": 600, "template": {"spec": pods}, **spec}})


async def changed(world: World, live: Obj, new: Obj) -> Obj:
    """Writes as the API does, and returns what a node reads from the chain alone."""
    node = world.first
    await node.writer.apply(Admitted.of({**new, "spec": valid(new).spec, "status": live.get("status", {})}), live)
    await world.settle()
    node.store.delete("Workload", "default", "hello")
    await ChainReader(node.store, node.projection, Contents(node.mesh, node.identity, node.projection), node.mesh).sync()
    return node.store.get("Workload", "default", "hello")


async def finished(world: World, obj: Obj, reason: str = "AllSucceeded") -> Obj:
    live = world.first.store.put(await world.first.writer.apply(valid(obj), None))
    return await changed(world, {**live, "status": {"ended": WorkOutcome(1, 1, reason, 1_700_000_000).to_status()}}, obj)


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("reason", ["AllSucceeded", "DeadlineExceeded"])
@pytest.mark.parametrize("change", CHANGES, ids=str)
async def test_a_change_runs_nothing_and_keeps_the_log(world: World, change: Obj, reason: str) -> None:
    live = await finished(world, a_job(), reason)
    pod = instance(live, 0, 1, phase="Succeeded" if reason == "AllSucceeded" else "Failed", reason=reason)
    with remarks_heard() as said:
        after = await changed(world, live, a_job(**change))
    assert after["spec"] == valid(a_job(**change)).spec
    assert not plan(desired_of(after), [])
    assert not plan(desired_of(after), [observed_of(pod)])
    assert after["status"]["ended"]["at"] == live["status"]["ended"]["at"]
    kind = "Complete" if reason == "AllSucceeded" else "Failed"
    assert condition(workload_status(after, [pod], NOW), kind) == ("True", reason)
    assert ["does not run again" in one for one in said] == [True]
    assert not plan(desired_of(await changed(world, after, a_job())), []), "nor does the way back"


@pytest.mark.parametrize(("phase", "reason"), [("Succeeded", "AllSucceeded"), ("Failed", "BackoffLimitExceeded")])
async def test_a_change_between_the_end_and_its_record_runs_nothing(world: World, phase: str, reason: str) -> None:
    live = await world.first.writer.apply(valid(a_job()), None)
    status = workload_status(live, [instance(live, 0, 1, phase=phase, reason=reason)], NOW)
    live = world.first.store.put({**live, "status": status})
    await world.first.writer.apply(valid(a_job(backoffLimit=9)), live)
    stored = world.first.store.get("Workload", "default", "hello")
    assert (desired_of(stored).generation, desired_of(stored).is_over) == (2, True), "before the reader comes"
    assert stored["status"]["ended"]["reason"] == reason


async def test_a_node_that_cannot_read_the_pods_runs_nothing(world: World) -> None:
    live = deepcopy(await finished(world, a_job()))
    live["spec"] = spec_without(frozenset({"template"}), live)
    live["metadata"]["annotations"][WITHHELD] = "template,resources"
    same = a_job()
    same["spec"]["template"]["containers"][0]["resources"] = {"requests": {"cpu": "1"}}
    assert not plan(desired_of(await changed(world, live, same)), [])


async def test_more_completions_are_refused(world: World) -> None:
    live = await finished(world, a_job())
    with pytest.raises(Forbidden, match="cannot grow from 1"):
        world.first.writer.check(valid(a_job(completions=5)), live)
    with pytest.raises(Forbidden, match="cannot grow from 1"):
        await changed(world, live, a_job(completions=5))


async def test_other_pods_are_other_work(world: World) -> None:
    live = await finished(world, a_job())
    with remarks_heard() as said:
        after = await changed(world, live, a_job("busybox:2"))
    assert said == ["Job hello had finished, and runs again because its pod template has changed"]
    assert plan(desired_of(after), []).create == ((3, 0),)


@pytest.mark.parametrize(
    ("metadata", "runs"),
    [
        ({"labels": {"chart": "v2"}}, 0),
        ({"annotations": {"checksum": "1"}}, 0),
        ({"annotations": {"veil.dev/restartedAt": "1"}}, 1),
    ],
)
async def test_of_the_pods_metadata_only_a_restart_runs_it_again(world: World, metadata: Obj, runs: int) -> None:
    live, new = await finished(world, a_job()), a_job()
    new["spec"]["template"]["metadata"] = metadata
    assert len(plan(desired_of(await changed(world, live, new)), []).create) == runs


async def test_a_workload_that_is_no_job_runs_again_with_a_longer_deadline(world: World) -> None:
    live = await finished(world, a_job(backoffLimit=None), "DeadlineExceeded")
    after = await changed(world, live, a_job(backoffLimit=None, activeDeadlineSeconds=900))
    assert plan(desired_of(after), []).create == ((3, 0),)


@pytest.mark.parametrize("backoff_limit", [6, None], ids=["job", "workload"])
async def test_a_claim_that_is_made_again_changes_no_finished_work(world: World, backoff_limit: int | None) -> None:
    node = world.first
    claim = node.store.put(await node.writer.apply(valid(CLAIM), None))
    volumes = [{"name": "files", "persistentVolumeClaim": {"claimName": "files"}}]
    await finished(world, a_job(pod={"volumes": volumes}, backoffLimit=backoff_limit))
    await node.writer.delete(claim)
    node.store.delete("PersistentVolumeClaim", "default", "files")
    node.store.put(await node.writer.apply(valid(CLAIM), None))
    blocks = len(world.ledger.blocks)
    given: dict[str, Any] = {"mesh": node.mesh, "projection": node.projection, "store": node.store, "acting": node.acting}
    await Resealing(**given, contents=Contents(node.mesh, node.identity, node.projection), apply=node.writer.apply).sync()
    assert len(world.ledger.blocks) == blocks
