"""Two home nodes and their autoscalers: who acts, what is written, and what the other one shows."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from typing import Any
from unittest.mock import Mock

import pytest

from tests.doubles.clocks import LoopClock
from tests.doubles.mesh.serving import unchecked
from tests.unit.node.world import World
from veil.base.identity import Identity
from veil.base.types import Obj
from veil.cluster.mesh.ports import PeerState
from veil.errors import DeadlineExceeded, Forbidden, VeilError
from veil.features.autoscaling.messages import AutoscalersAnswer, AutoscalerStatus
from veil.features.autoscaling.node.autoscalers import Autoscalers
from veil.features.autoscaling.node.statuses import AUTOSCALERS, AutoscalerStatuses
from veil.model.manifest.autoscalers import KIND
from veil.model.rollout.instance import new_instance
from veil.model.wire.codec import encode
from veil.model.wire.objects import object_id
from veil.model.wire.peers.use import ContainerFigures, InstanceUse
from veil.model.wire.policy import ClusterPolicy
from veil.model.wire.presence import Presence
from veil.node.instances.events import InstanceEvents
from veil.secrecy.homes.acting import ActingHome
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.placement.ports import Asker

pytestmark = pytest.mark.looptime

RUNNING = {"phase": "Running", "ready": True, "node": "n"}


class Homes:
    """Each node has its own store; writes and Instances reach both."""

    def __init__(self) -> None:
        self.world, clock = World(), LoopClock()
        self.stores, self.meshes = [self.world.store, World().store], [self.world.mesh, self.world.far]
        self.cpu_milli, self.status = 250, dict(RUNNING)
        self.written: list[tuple[str, int]] = []
        self.faults: list[VeilError] = []
        self.view = Mock(wraps=self.world.view)
        self.statuses = [
            AutoscalerStatuses(
                mesh=mesh,
                access=self.world.view.access,
                store=one,
                events=InstanceEvents(one, clock),
                acting=ActingHome(mesh, self.world.projection, clock),
                clock=clock,
            )
            for mesh, one in zip(self.meshes, self.stores, strict=True)
        ]
        for mesh, statuses in zip(self.meshes, self.statuses, strict=True):
            mesh.serve(AUTOSCALERS, statuses.serve)
        self.nodes = [
            Autoscalers(store, self.view, clock, statuses=statuses, use=Mock(used=self._used), apply=self._apply)
            for store, statuses in zip(self.stores, self.statuses, strict=True)
        ]

    async def start(self) -> Homes:
        await self.world.start()
        await self.world.namespace(*(mesh.peer_id for mesh in self.meshes))
        for index in (0, 1):
            self.is_seen(index)
        await self.workload("hello")
        self.autoscaler("hello", "hello")
        return self

    def is_seen(self, index: int, state: PeerState = PeerState.ALIVE, version: str = "0.6.0") -> None:
        self.meshes[1 - index].see(
            self.meshes[index].peer_id, state, metadata=encode(Presence(version=version, dialled="ByPeers"))
        )

    def among_strangers(self, per_hour: int) -> None:
        self.view.asker = lambda of: Asker(frozenset())
        self.view.policy = lambda: ClusterPolicy(replicas_per_hour=per_hour)

    async def workload(self, name: str) -> None:
        await self.world.workload(name=name, replicas=2)
        template = {"containers": [{"name": "main", "image": "busybox", "resources": {"requests": {"cpu": "250m"}}}]}
        self._put("Workload", name, {"replicas": 2, "template": template})
        self._run(name)

    def autoscaler(self, name: str, target: str, **spec: Any) -> None:
        metric = {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 50}}
        given = {"scaleTargetRef": {"kind": "Deployment", "name": target}, "maxReplicas": 100}
        self._put(KIND, name, given | {"metrics": [{"type": "Resource", "resource": metric}], **spec})

    def _put(self, kind: str, name: str, spec: Obj) -> None:
        metadata = {"name": name, "namespace": "default", "uid": f"{kind}-{name}", "generation": 1}
        for store in self.stores:
            store.put({"apiVersion": "veil.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec})

    def _run(self, name: str) -> None:
        for store in self.stores:
            workload = store.get("Workload", "default", name)
            for replica in range(workload["spec"]["replicas"]):
                if store.find("Instance", "default", f"{name}-1-{replica}") is None:
                    store.put({**new_instance(workload, 1, replica), "status": self.status})

    async def _apply(self, wanted: Admitted, live: Obj | None) -> Obj:
        """A write whose answer is late has happened; one that is refused has not."""
        fault = self.faults.pop() if self.faults else None
        if not isinstance(fault, Forbidden):
            self.written.append((wanted.parts.name, wanted.parts.replicas))
            self._put("Workload", wanted.parts.name, wanted.spec)
            self._run(wanted.parts.name)
        if fault:
            raise fault
        return {}

    async def _used(self, instances: Sequence[Obj]) -> dict[tuple[str, str], InstanceUse]:
        figures = ContainerFigures(name="main", cpu_milli=self.cpu_milli, cpu_ms=0, memory_bytes=1)
        use = InstanceUse(object_id=bytes(32), generation=1, replica=0, disk_bytes=None, containers=(figures,))
        return {("default", one["metadata"]["name"]): use for one in instances}

    async def look(self, times: int = 1, on: Sequence[int] = (0, 1)) -> None:
        for _ in range(times):
            await asyncio.sleep(16)
            for part in (self.nodes, self.statuses):
                for index in on:
                    await part[index].sync()

    def shown(self, index: int = 0, name: str = "hello") -> Any:
        return self.stores[index].get(KIND, "default", name)["status"]

    def reasons(self, index: int = 0, name: str = "hello") -> list[str]:
        return [one["reason"] for one in self.shown(index, name)["conditions"]]


@pytest.fixture
async def homes() -> Homes:
    return await Homes().start()


async def test_one_node_writes_and_both_show_it(homes: Homes) -> None:
    await homes.look()
    assert homes.written == [("hello", 4)]
    assert homes.shown(1) == homes.shown(0)
    assert homes.reasons() == ["SucceededRescale", "ValidMetricFound", "DesiredWithinRange"]
    assert [[one["reason"] for one in store.list("Event")] for store in homes.stores] == [["SuccessfulRescale"]] * 2


async def test_the_node_that_takes_over_waits_a_window_before_it_shrinks(homes: Homes) -> None:
    homes.cpu_milli = 0
    await homes.look(18)
    homes.is_seen(0, PeerState.DEAD)
    await homes.look(19, on=[1])
    assert homes.written == []
    await homes.look(on=[1])
    assert homes.written == [("hello", 1)]


async def test_autoscalers_share_the_budget_and_it_outlasts_a_change_of_the_acting_node(homes: Homes) -> None:
    homes.among_strangers(per_hour=1)
    await homes.workload("other")
    homes.autoscaler("other", "other")
    await homes.look()
    homes.is_seen(0, PeerState.DEAD)
    await homes.look(3, on=[1])
    assert dict(homes.written) == {"hello": 8, "other": 8}, "twelve replicas: half of one an hour, for a day"
    assert homes.reasons(1)[-1] == "HourlyLimit"
    homes.is_seen(0)
    for statuses in reversed(homes.statuses):
        await statuses.sync()
    await homes.look(3)
    assert dict(homes.written) == {"hello": 8, "other": 8}, "the first node has heard what was spent while it was away"
    await asyncio.sleep(2 * 3600)
    await homes.look(2)
    assert sum(dict(homes.written).values()) == 17


async def test_own_nodes_have_no_hourly_limit(homes: Homes) -> None:
    homes.among_strangers(per_hour=1)
    homes.view.asker = lambda of: replace(Asker(frozenset()), free=True)
    await homes.look(4)
    assert homes.written[-1] == ("hello", 32)


async def test_the_budget_does_not_keep_a_workload_from_a_node_without_a_limit(
    homes: Homes, monkeypatch: pytest.MonkeyPatch
) -> None:
    homes.among_strangers(per_hour=1)
    monkeypatch.setattr("veil.features.autoscaling.node.autoscalers.strangers_of", lambda view, of: {view.nodes()[0].peer})
    await homes.look(4)
    assert homes.written[-1] == ("hello", 32)


async def test_nothing_grows_while_the_namespace_waits_for_the_hourly_limit(homes: Homes) -> None:
    homes.among_strangers(per_hour=8)
    homes.status = {"phase": "Pending", "reason": "HourlyLimit"}
    await homes.workload("repair")
    await homes.look()
    assert (homes.written, homes.reasons()[-1]) == ([], "HourlyLimit")


async def test_replicas_that_wait_do_not_pile_up(homes: Homes) -> None:
    metric = {"name": "cpu", "target": {"type": "AverageValue", "averageValue": "1m"}}
    homes.autoscaler("hello", "hello", metrics=[{"type": "Resource", "resource": metric}])
    homes.status = {"phase": "Pending", "reason": "NoNodeFits"}
    await homes.look(5)
    assert (homes.written, homes.reasons()[-1]) == ([("hello", 6)], "ReplicasWait")


async def test_a_failed_write_is_shown_and_counts_only_if_it_happened(homes: Homes) -> None:
    homes.among_strangers(per_hour=8)
    homes.faults = [DeadlineExceeded("the chain is slow"), Forbidden("no right", hint="ask the owner")]
    await homes.look()
    assert homes.shown()["conditions"][0]["message"] == "no right: ask the owner"
    assert homes.shown().keys().isdisjoint({"lastScaleTime", "veilAllowance"})
    await homes.look()
    homes.cpu_milli = 125
    await homes.look()
    assert homes.shown()["veilAllowance"]["used"] == 2


async def test_what_cannot_be_scaled_has_a_condition_and_stops_no_other(homes: Homes) -> None:
    await homes.workload("twice")
    for name, target in (("one", "twice"), ("two", "twice"), ("lost", "nothing")):
        homes.autoscaler(name, target)
    homes.autoscaler("kind", "hello", scaleTargetRef={"kind": "StatefulSet", "name": "hello"})
    homes.autoscaler("junk", "hello", scaleTargetRef=[], metrics=7)
    await homes.look()
    assert homes.written == [("hello", 4)]
    assert [homes.reasons(1, name)[-1] for name in ("one", "two", "lost", "kind", "junk")] == [
        *("AmbiguousSelector", "AmbiguousSelector", "FailedGetScale", "FailedGetScale", "InvalidSpec")
    ]


async def test_a_node_that_is_no_home_any_more_shows_no_figures(homes: Homes) -> None:
    await homes.look()
    homes.world.homes(homes.meshes[0].peer_id, Identity.generate().peer_id)
    await homes.look()
    assert homes.reasons(1) == ["Withheld"]
    assert "currentMetrics" not in homes.shown(1)


@pytest.mark.parametrize("status", [b"[", b'{"conditions": 3}', b'{"lastScaleTime": 3}'])
async def test_an_invalid_status_of_the_acting_node_is_not_shown(homes: Homes, status: bytes) -> None:
    async def answer(sender: bytes, payload: bytes) -> bytes:
        return encode(AutoscalersAnswer(autoscalers=(AutoscalerStatus(object_id=object_id("default", "hello"), status=status),)))

    homes.meshes[0].serve(AUTOSCALERS, unchecked(answer))
    await homes.statuses[1].sync()
    assert "status" not in homes.stores[1].get(KIND, "default", "hello")
