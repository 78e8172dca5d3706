"""A finished Job keeps its Pods, and so their logs, while their node restarts or is away."""

import asyncio

import pytest
from msgspec.structs import replace

from tests.unit.node.instances.bindings import FIRST
from tests.unit.node.instances.reported import RUNNING, bound, first, no, yes
from tests.unit.node.world import HELLO, World
from veil.model.wire.codec import encode
from veil.model.wire.placement.rounds import InstanceStatus
from veil.model.wire.steering import Steering
from veil.secrecy.placement.settings import LAN

pytestmark = pytest.mark.looptime

SUCCEEDED = InstanceStatus(phase="Succeeded", reason="Completed")
STARTING = InstanceStatus(phase="Pending", reason="Starting")


async def job(*, is_over: bool, status: InstanceStatus | None = SUCCEEDED) -> World:
    world = await World().start()
    envelope = await world.workload(replicas=1)
    steering = Steering(parallelism=1, ended=(1, 1, "AllSucceeded", 9) if is_over else None)
    world.anchor("Workload", HELLO, encode(replace(envelope, steering=steering)))
    await world.namespace(world.identity.peer_id)
    await world.reader.sync()
    if status is not None:
        host_says(world, status)
    return world


def host_says(world: World, status: InstanceStatus) -> None:
    world.reports.report(HELLO, FIRST, 0, status, bound(world.other.peer_id))


@pytest.mark.parametrize(("is_over", "phase"), [(True, "Succeeded"), (False, "Pending")])
async def test_the_first_report_after_a_restart_does_not_undo_its_end(is_over: bool, phase: str) -> None:
    world = await job(is_over=is_over)
    host_says(world, STARTING)
    assert first(world)["status"]["phase"] == phase


async def test_nor_does_it_make_an_instance_that_the_controller_would_remove() -> None:
    world = await job(is_over=True, status=STARTING)
    assert not world.store.list("Instance")
    host_says(world, SUCCEEDED)
    assert first(world)["status"]["phase"] == "Succeeded"


@pytest.mark.parametrize(("status", "stays"), [(SUCCEEDED, True), (RUNNING, False)])
async def test_only_a_finished_pod_outlasts_its_nodes_silence(status: InstanceStatus, stays: bool) -> None:
    world = await job(is_over=True, status=status)
    await asyncio.sleep(10 * LAN.lease_s)
    world.reports.drop_unheard(no, yes)
    assert [obj["status"]["phase"] for obj in world.store.list("Instance")] == ["Succeeded"] * stays


@pytest.mark.parametrize(
    ("is_over", "status", "is_deleted"), [(True, SUCCEEDED, False), (True, RUNNING, True), (False, SUCCEEDED, True)]
)
async def test_a_late_report_of_its_end_takes_a_deletion_back(is_over: bool, status: InstanceStatus, is_deleted: bool) -> None:
    world = await job(is_over=is_over, status=RUNNING)
    instance = first(world)
    world.store.put(instance | {"metadata": instance["metadata"] | {"deletionTimestamp": "2027-01-01T00:00:00Z"}})
    host_says(world, status)
    assert ("deletionTimestamp" in first(world)["metadata"]) == is_deleted
