"""A Pod gets one remote Pod, and ends only after it, whichever side fails."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import cast

import pytest

from tests.doubles.clocks import LoopClock
from tests.unit.features.virtual_node.bound_pods import UID, FaultyApi, bound_pod, reported
from veil.base.types import Obj
from veil.client.api import ApiClient
from veil.client.kubeconfig import KubeConfig
from veil.features.virtual_node.cluster import OwnKubernetes
from veil.features.virtual_node.kinds import remote_name
from veil.features.virtual_node.pods.reconciler import LOST_AFTER_S, RETRY_S, UNREADY_AFTER_S, RemotePods
from veil.features.virtual_node.pods.status import condition
from veil.features.virtual_node.remote import RemoteNamespace
from veil.features.virtual_node.settings import OpenedNamespace, VirtualNodeSettings

pytestmark = pytest.mark.looptime

REMOTE = remote_name(UID)
SETTLE_S = 20


class Sides:
    def __init__(self, **spec: object) -> None:
        self.kubernetes, self.veil = FaultyApi(bound_pod(None, **spec)), FaultyApi()

    @asynccontextmanager
    async def virtual_node(self, mark: str = "ours") -> AsyncIterator[None]:
        """Settles before and after the block."""
        cluster = OwnKubernetes(cast(ApiClient, self.kubernetes), "veil", LoopClock())
        veil = RemoteNamespace(KubeConfig(server="unix:///nowhere"), cast(ApiClient, self.veil), mark)
        pods = RemotePods(VirtualNodeSettings(namespaces={"shop": OpenedNamespace("any")}), cluster, veil)
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(part.run()) for part in (cluster.pods, veil.pods, pods)]
            await asyncio.sleep(SETTLE_S)
            yield
            await asyncio.sleep(SETTLE_S)
            for task in tasks:
                task.cancel()

    async def start(self) -> None:
        async with self.virtual_node():
            self.report(reported("Running", {"running": {}}))
        assert self.status["phase"] == "Running"

    def report(self, status: Obj) -> None:
        self.veil.put(self.veil.objects[REMOTE] | {"status": status})

    @property
    def status(self) -> Obj:
        return dict(self.kubernetes.objects["web"]["status"])

    @property
    def readiness(self) -> tuple[str, str, bool]:
        ready = condition(self.kubernetes.objects["web"], "Ready")
        return ready["status"], ready.get("reason", ""), self.status["containerStatuses"][0]["ready"]

    @property
    def remote_grace_s(self) -> object:
        return self.veil.objects[REMOTE]["metadata"].get("deletionGracePeriodSeconds")


async def test_an_ephemeral_container_is_sent_once_and_its_status_comes_back() -> None:
    debug = {"name": "debug", "image": "busybox", "stdin": True}
    sides, running = Sides(ephemeralContainers=[debug]), {"running": {"startedAt": "2030-01-01T00:00:00Z"}}
    statuses = [{"name": "debug", "image": "busybox", "restartCount": 0, "state": running}]
    for more in ({}, {"ephemeralContainerStatuses": statuses}):
        async with sides.virtual_node():
            sides.report(reported("Running", running) | more)
    assert sides.veil.objects[REMOTE]["spec"]["ephemeralContainers"] == [debug]
    assert sides.status["ephemeralContainerStatuses"] == statuses


async def test_a_lost_answer_makes_no_second_remote_pod() -> None:
    sides = Sides()
    sides.veil.loses_answers = True
    await sides.start()
    assert len(sides.veil.created) == 1


@pytest.mark.parametrize("side", ["kubernetes", "veil"])
async def test_a_start_during_an_outage_ends_nothing(side: str) -> None:
    sides = Sides()
    await sides.start()
    getattr(sides, side).is_away = True
    async with sides.virtual_node():
        await asyncio.sleep(600)
        getattr(sides, side).is_away = False
    assert (sides.status["phase"], sides.remote_grace_s, len(sides.veil.created)) == ("Running", None, 1)


@pytest.mark.parametrize("starts_in_outage", [False, True])
async def test_a_pod_is_not_ready_while_it_cannot_be_reached(starts_in_outage: bool) -> None:
    sides = Sides()
    await sides.start()
    sides.veil.is_away = starts_in_outage
    async with sides.virtual_node():
        sides.veil.is_away = True
        await asyncio.sleep(UNREADY_AFTER_S - SETTLE_S - 1)
        assert sides.readiness == ("True", "", True)
        await asyncio.sleep(SETTLE_S + RETRY_S)
        assert (sides.status["phase"], sides.readiness) == ("Running", ("False", "Unreachable", False))
        written = sides.kubernetes.objects["web"]
        await asyncio.sleep(3600)
        assert sides.kubernetes.objects["web"] == written
        sides.veil.is_away = False
    assert (sides.status["phase"], sides.readiness) == ("Running", ("True", "", True))


async def test_a_pod_whose_remote_pod_is_gone_fails_and_gets_no_other() -> None:
    sides = Sides()
    await sides.start()
    sides.veil.drop(REMOTE)
    async with sides.virtual_node():
        assert sides.status["phase"] == "Running"
        await asyncio.sleep(LOST_AFTER_S)
    assert (sides.status["phase"], sides.status["reason"], len(sides.veil.created)) == ("Failed", "RemotePodLost", 1)


@pytest.mark.parametrize(("grace_s", "remote_grace_s"), [(7, 7), (0, 1)])
async def test_a_deleted_pod_stays_until_its_host_has_ended_it(grace_s: int, remote_grace_s: int) -> None:
    sides = Sides()
    await sides.start()
    sides.kubernetes.terminate("web", grace_s)
    async with sides.virtual_node():
        assert (sides.status["phase"], sides.remote_grace_s) == ("Running", remote_grace_s)
        sides.veil.drop(REMOTE)
    assert not sides.kubernetes.objects


async def test_a_deadline_fails_the_pod_after_its_end_and_across_a_restart() -> None:
    sides = Sides(activeDeadlineSeconds=70)
    await sides.start()
    async with sides.virtual_node():
        assert not sides.remote_grace_s
    assert (sides.status["phase"], sides.remote_grace_s) == ("Running", 30)
    sides.veil.drop(REMOTE)
    async with sides.virtual_node():
        assert (sides.status["phase"], sides.status["reason"]) == ("Failed", "DeadlineExceeded")


@pytest.mark.parametrize("mark", ["ours", "another cluster's"])
async def test_only_its_own_virtual_node_deletes_an_orphan(mark: str) -> None:
    sides = Sides()
    await sides.start()
    sides.kubernetes.drop("web")
    async with sides.virtual_node(mark):
        assert bool(sides.remote_grace_s) == (mark == "ours")


async def test_a_refusal_is_reported_once() -> None:
    sides = Sides(hostPID=True)
    async with sides.virtual_node():
        await asyncio.sleep(100)
    assert ([one["reason"] for one in sides.kubernetes.created], sides.status["phase"], sides.veil.created) == (
        ["Refused"],
        "Pending",
        [],
    )
