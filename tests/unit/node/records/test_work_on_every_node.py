"""A Job for every node is complete when it has succeeded on all, through a home node's real API, writer and loops."""

from collections.abc import AsyncIterator
from typing import Any
from unittest.mock import AsyncMock

import pytest

from tests.doubles.clocks import LoopClock
from tests.unit.model.rollout.objects import NOW, condition
from tests.unit.node.records.home import Home, a_home
from veil.base.types import Obj
from veil.cluster.chain.ports import NodeStatus
from veil.errors import ManifestInvalid
from veil.model.manifest.ending import ended
from veil.model.manifest.kubernetes.jobs import EVERY_NODE
from veil.model.manifest.validation.validate import validate_object
from veil.model.rollout.instance import desired_of
from veil.model.rollout.status import workload_status
from veil.model.wire import compatibility
from veil.node.records.daemonset_replicas import ReplicaCounts
from veil.node.records.endings import Endings
from veil.node.view import NodeView

pytestmark = pytest.mark.looptime


def job(said: object = "true", image: str = "busybox", **spec: Any) -> Obj:
    pod = {"restartPolicy": "OnFailure", "containers": [{"name": "main", "image": image}]}
    metadata = {"name": "count", "annotations": {EVERY_NODE: said}}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": {"template": {"spec": pod}, **spec}}


class Study:
    def __init__(self, home: Home) -> None:
        self.home, writer = home, home.node.writer
        view = NodeView(home.node.projection, lambda: None)
        self.counts = ReplicaCounts(home.store, view, acts=lambda of: True, apply=writer.apply)
        self.endings = Endings(
            home.store,
            LoopClock(),
            acts=lambda of: True,
            is_cronjob_gone=AsyncMock(return_value=True),
            apply=writer.apply,
            delete=writer.delete,
            is_counted=self.counts.is_counted,
        )

    @property
    def live(self) -> Obj:
        return self.home.store.get("Workload", "default", "count")

    async def count(self) -> int:
        await self.counts.sync()
        await self.home.read()
        return desired_of(self.live).replicas

    async def is_complete(self, *succeeded: int) -> bool:
        """Lets these nodes report a success each. The chain and the condition have to agree."""
        for node in succeeded:
            self.home.put("count", node, node, "Succeeded")
        await self.endings.sync()
        await self.home.read()
        is_shown = condition(workload_status(self.live, self.home.store.list("Instance"), NOW), "Complete")[0] == "True"
        assert is_shown == (ended(self.live) is not None)
        return bool(is_shown)

    async def set_status(self, node: int, status: NodeStatus) -> None:
        await self.home.node.chain.set_node_status(self.home.world.nodes[node].identity.peer_id, status)
        await self.home.read()


@pytest.fixture
async def study() -> AsyncIterator[Study]:
    async with a_home(compatibility.EVERY_NODE_WORK.since) as home:
        yield Study(home)


async def test_it_is_complete_when_all_nodes_are_and_not_before_they_are_counted(study: Study) -> None:
    assert await study.home.apply(job()) == []
    assert not await study.is_complete(0), "its first replica is faster than the count"
    assert await study.count() == 3
    assert not await study.is_complete(1)
    assert await study.is_complete(2)
    generation = study.live["metadata"]["generation"]
    await study.home.apply(job())
    assert (await study.count(), study.live["metadata"]["generation"]) == (3, generation)
    shown = study.home.get("count", "Job")
    assert (shown["metadata"]["annotations"][EVERY_NODE], shown["spec"]["completions"]) == ("true", 3)
    assert shown["spec"]["parallelism"] >= 3
    assert "everyNode" not in shown["spec"]


async def test_it_waits_for_a_cordoned_node_and_for_one_that_has_left_until_its_template_changes(study: Study) -> None:
    await study.set_status(2, NodeStatus.CORDONED)
    await study.home.apply(job(completions=7))
    assert await study.count() == 3
    await study.set_status(2, NodeStatus.LEAVING)
    assert await study.count() == 3
    assert not await study.is_complete(0, 1)
    await study.home.apply(job(image="other"))
    assert await study.count() == 2
    assert await study.is_complete(0, 1)


async def test_one_failure_fails_it(study: Study) -> None:
    await study.home.apply(job())
    await study.count()
    study.home.put("count", 1, 1, "Failed", "BackoffLimitExceeded")
    await study.endings.sync()
    await study.home.read()
    assert (ended(study.live) or ())[1:3] == (3, "BackoffLimitExceeded")


async def test_false_is_an_ordinary_job_and_another_value_is_refused(study: Study) -> None:
    assert await study.home.apply(job("false")) == []
    assert await study.count() == 1
    with pytest.raises(ManifestInvalid, match=f"annotations.*{EVERY_NODE}"):
        await study.home.apply(job("yes"))


def test_the_annotation_is_refused_where_it_has_no_effect() -> None:
    template = {"containers": [{"name": "main", "image": "busybox"}]}
    workload = job() | {"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "spec": {"template": template}}
    with pytest.raises(ManifestInvalid, match="belongs in the metadata of a Job"):
        validate_object(workload)


@pytest.mark.parametrize("is_scheduled", [False, True])
async def test_it_waits_for_the_least_version(is_scheduled: bool) -> None:
    template = {"metadata": {"annotations": {EVERY_NODE: "true"}}, "spec": job()["spec"]}
    cronjob = job() | {"kind": "CronJob", "metadata": {"name": "count"}, "spec": {"schedule": "@daily", "jobTemplate": template}}
    async with a_home(compatibility.SINGLE_RUNS.since) as home:
        with pytest.raises(ManifestInvalid, match="do not know everyNode for work that ends"):
            await home.apply(cronjob if is_scheduled else job())
