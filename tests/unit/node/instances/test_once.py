"""What a home node shows of a placed Pod with ``once``, and what its host is told to run."""

import asyncio

import pytest
from msgspec.structs import replace

from tests.unit.node.instances.bindings import FIRST, binding
from tests.unit.node.instances.reported import RUNNING, bound, first, no, yes
from tests.unit.node.world import HELLO, TEMPLATE, World
from veil.api.kubernetes.pods import identity
from veil.base.types import Obj, ReplicaKey
from veil.model.wire.codec import encode
from veil.model.wire.objects import Body
from veil.model.wire.peers.containers import ContainerEnd, ContainerReport
from veil.model.wire.placement.rounds import InstanceStatus
from veil.model.wire.steering import Steering
from veil.node.instances.once import UNDOUBTED_MAX_S
from veil.node.instances.replicas import desired_instances
from veil.secrecy.objects.metadata.owners import UNREPORTED_MAX_S, awaits_node
from veil.secrecy.placement.settings import LAN

pytestmark = pytest.mark.looptime

KEY = ReplicaKey(HELLO, FIRST, 0)
ONCE = TEMPLATE | {"once": True, "identity": "Name", "terminationGracePeriodSeconds": 10}
FENCED_S = 3 * LAN.lease_s + 10
DELETED = Steering(deleted_at=1000, grace=5)


@pytest.fixture
async def world() -> World:
    world = await World().start()
    await world.workload(replicas=1)
    await world.namespace(world.identity.peer_id)
    await world.reader.sync()
    world.store.put(pod(world) | {"spec": pod(world)["spec"] | {"template": ONCE}})
    return world


def pod(world: World) -> Obj:
    return world.store.get("Workload", "default", "hello")


def host_says(world: World, status: InstanceStatus) -> None:
    world.reports.report(*KEY, status, bound(world.other.peer_id))
    if KEY in world.reports.incomplete:
        world.reports.complete(KEY, status, [ContainerReport(name="web", started_s=status.started_s)])


async def after(world: World, silent_s: float) -> tuple[str, str]:
    await asyncio.sleep(silent_s)
    world.reports.drop_unheard(no, yes)
    return first(world)["status"]["phase"], first(world)["status"]["reason"]


async def given_up_by_its_coordinator(world: World) -> None:
    host_says(world, RUNNING)
    await asyncio.sleep(LAN.lease_s)
    world.reports.report(*KEY, InstanceStatus(phase="Failed", reason="NodeLost"), None)


async def test_it_fails_after_the_fencing_time_and_for_good(world: World) -> None:
    await given_up_by_its_coordinator(world)
    assert await after(world, FENCED_S - LAN.lease_s - 1) == ("Running", "NodeLost")
    assert awaits_node(pod(world), DELETED, world.store, 10**9)
    assert await after(world, 2) == ("Failed", "NodeLost")
    assert not awaits_node(pod(world), DELETED, world.store, 0)
    host_says(world, RUNNING)
    world.reports.on_gone(*KEY)
    assert await after(world, 1) == ("Failed", "NodeLost")


async def test_a_home_node_that_may_be_cut_off_itself_waits_longer(world: World) -> None:
    host_says(world, RUNNING)
    assert await after(world, FENCED_S + UNDOUBTED_MAX_S - 1) == ("Running", "")
    assert await after(world, 2) == ("Failed", "NodeLost")


async def test_with_a_claim_it_waits_for_its_node_and_stays_the_same_pod(world: World) -> None:
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    world.store.put(pod(world) | {"spec": pod(world)["spec"] | {"template": ONCE | {"volumes": volumes}}})
    await given_up_by_its_coordinator(world)
    before = identity(first(world))
    assert await after(world, 10 * UNDOUBTED_MAX_S) == ("Running", "NodeLost")
    host_says(world, InstanceStatus(phase="Pending", reason="Starting"))
    assert first(world)["status"]["phase"] == "Running"
    host_says(world, replace(RUNNING, restarts=0, started_s=RUNNING.started_s + 9))
    assert (first(world)["status"]["ready"], identity(first(world))) == (True, before)


async def test_its_end_is_shown_together_with_its_containers(world: World) -> None:
    host_says(world, RUNNING)
    world.reports.report(*KEY, status := InstanceStatus(phase="Succeeded"), bound(world.other.peer_id))
    world.reports.complete(KEY, RUNNING, [])
    assert first(world)["status"]["phase"] == "Running"
    end = ContainerEnd(reason="Completed", exit_code=0, started_s=1, finished_s=2, last_words=b"done")
    world.reports.complete(KEY, status, [ContainerReport(name="web", is_over=True, last_end=end)])
    shown = first(world)["status"]
    assert (shown["phase"], shown["containers"][0]["state"]["terminated"]["message"]) == ("Succeeded", "done")


@pytest.mark.parametrize(("said", "phase"), [(RUNNING, "Failed"), (InstanceStatus(phase="Pending"), "Pending")])
async def test_one_that_its_node_gives_up_fails_if_it_has_begun(world: World, said: InstanceStatus, phase: str) -> None:
    host_says(world, said)
    world.reports.on_gone(*KEY)
    assert first(world)["status"]["phase"] == phase
    assert not awaits_node(pod(world), DELETED, world.store, 0)


async def test_a_deletion_waits_for_a_first_report_but_not_for_ever(world: World) -> None:
    assert [awaits_node(pod(world), DELETED, world.store, at_s + UNREPORTED_MAX_S) for at_s in (1004, 1005)] == [True, False]


@pytest.mark.parametrize(("steering", "stop_s"), [(Steering(), None), (DELETED, 5), (Steering(ended=(1, 1, "NodeLost", 9)), 0)])
async def test_its_host_starts_nothing_before_it_has_read_the_chain(world: World, steering: Steering, stop_s: int | None) -> None:
    world.anchor("Workload", HELLO, encode(replace(await world.workload(replicas=1), steering=steering)), generation=2)
    held = [binding(template=encode(Body(spec={"template": ONCE})))]
    assert not desired_instances(held, world.projection, caught_up=False)[KEY].starts
    assert desired_instances(held, world.projection, caught_up=True)[KEY].stop_s == stop_s
