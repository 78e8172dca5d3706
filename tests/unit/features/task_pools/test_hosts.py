"""A host holds every home node to its slot, whatever that node sends."""

import asyncio

import pytest
from msgspec import structs

from tests.doubles.runtime import Behaviour
from tests.unit.features.task_pools.pool_world import HOME, PoolWorld, SlotHost, eventually, pod_spec
from veil.base.types import Obj, PeerId
from veil.errors import NotFound
from veil.features.task_pools import desk
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import Body
from veil.model.wire.peers.tasks import GENERATIONS, TASKS_PER_SLOT_MAX, TaskOrder, TasksAnswer, TasksQuestion
from veil.model.wire.placement.rounds import InstanceStatus
from veil.secrecy.objects.split import without_figures

pytestmark = pytest.mark.looptime


def order(host: SlotHost, number: int, spec: Obj) -> TaskOrder:
    template, resources = without_figures(spec)
    return TaskOrder(
        ticket=bytes([number]) * 16,
        slot=next(iter(host.leaves.values())),
        workload="task",
        generation=GENERATIONS[0],
        replica=number,
        template=encode(Body(spec={"template": template})),
        resources=encode(resources),
    )


@pytest.fixture
async def host(world: PoolWorld) -> SlotHost:
    await world.pool(slot={"cpu": "200m", "memory": "4Gi"})
    return await world.place()


async def test_only_the_slot_decides_what_is_accepted(host: SlotHost) -> None:
    said = [host.slots.admit(HOME, order(host, number, pod_spec("serve"))) for number in range(3)]
    assert said == ["accepted", "accepted", "later"]
    await eventually(lambda: host.machine.records)
    assert {one.spec.memory_bytes for one in host.machine.records.values()} == {0}, (
        "it has no claim to memory that the slot has not counted"
    )
    for number in range(3, TASKS_PER_SLOT_MAX + 3):
        host.slots.admit(HOME, order(host, number, pod_spec("serve", cpu="0")))
    assert len(host.slots.records) == TASKS_PER_SLOT_MAX
    host.slots.forget(list(host.slots.records))


async def test_an_order_for_more_than_the_slot_has_fails(world: PoolWorld, host: SlotHost) -> None:
    volumes = [
        {"claim": {"name": "other", "uid": "00" * 16, "size": "1Gi"}},
        {"hostPath": {"path": "/srv"}},
        {"dataset": {"name": "a"}},
    ]
    specs = [pod_spec(cpu="201m"), pod_spec(hostNetwork=True), *(pod_spec(volumes=[{"name": "v", **one}]) for one in volumes)]
    orders = [order(host, number, spec) for number, spec in enumerate(specs)]
    orders += [
        structs.replace(order(host, 8, pod_spec()), template=b"?"),
        structs.replace(order(host, 9, pod_spec()), workload="../a"),
    ]
    for one in orders:
        host.slots.admit(HOME, one)
    await asyncio.sleep(1)
    assert [one.end and one.end.status.reason for one in host.slots.records.values()] == ["InvalidTemplate"] * len(orders)
    assert not world.starts


async def test_another_member_neither_starts_nor_sees_nor_drops_a_task(world: PoolWorld, host: SlotHost) -> None:
    own, theirs, stranger = order(host, 1, pod_spec("serve")), order(host, 2, pod_spec()), PeerId(bytes(32))
    host.slots.admit(HOME, own)
    await eventually(lambda: world.starts)
    turn = decode(await host.serve(stranger, encode(TasksQuestion())), TasksAnswer).turn
    question = TasksQuestion(turn=turn, start=(theirs,), drop=(own.ticket,), expected=(own.ticket,))
    answer = decode(await host.serve(stranger, encode(question)), TasksAnswer)
    assert (answer.unknown, answer.reports, len(host.slots.records)) == ((own.ticket, theirs.ticket), (), 1)
    world.homes.clear()
    await host.desk.tend()
    await eventually(lambda: not host.machine.records)


@pytest.mark.long
async def test_unfetched_ends_are_limited(world: PoolWorld, host: SlotHost, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(desk, "UNHEARD_MAX", 2)
    monkeypatch.setattr(desk, "UNHEARD_KEPT_S", 0)
    for number in range(3):
        turn = decode(await host.serve(HOME, encode(TasksQuestion())), TasksAnswer).turn
        await host.serve(HOME, encode(TasksQuestion(turn=turn, start=(order(host, number, pod_spec()),))))
        await asyncio.sleep(1)
    await host.desk.tend()
    assert len(host.slots.records) == 2
    host.end_slots()
    await host.desk.tend()
    assert not host.slots.records


async def test_a_slot_keeps_its_room_until_its_tasks_are_gone(world: PoolWorld, host: SlotHost) -> None:
    await world.pod("a", "stubborn", terminationGracePeriodSeconds=5)
    await world.until("Running")
    (slot,) = host.held
    host.end_slots()
    await asyncio.sleep(4)
    assert (host.told[-1], world.pods("reason")) == ((slot, "Terminating"), ["SlotLost"])
    await eventually(lambda: (slot, "gone") in host.told)
    assert not host.machine.records


async def test_a_cordoned_node_starts_no_task_and_gives_its_empty_slot_up(world: PoolWorld, host: SlotHost) -> None:
    await world.pod("a", "serve")
    await world.until("Running")
    host.is_cordoned = True
    await world.pod("b")
    await asyncio.sleep(1)
    assert (world.pods(), host.slots.given_up) == (["Running", "Pending"], set())
    host.finish()
    await eventually(lambda: host.slots.given_up == set(host.held))
    await world.place()
    await world.until("Succeeded", "Succeeded")


async def test_a_task_whose_image_the_node_refuses_fails_and_leaves(world: PoolWorld, host: SlotHost) -> None:
    host.machine.missing_images.add("veil.dev/busybox:1")
    await world.pod("a")
    await eventually(lambda: world.pods("reason") == ["ImagePullBackOff"])
    (key,) = host.slots.records
    host.slots.status_changed(key, InstanceStatus(phase="Pending", reason="ImageRefusedByNode"))
    await world.until("Failed")
    assert (world.pods("reason"), host.agent.desired()) == (["ImageRefusedByNode"], {})


@pytest.mark.long
async def test_the_owner_reads_why_a_task_does_not_start(world: PoolWorld, host: SlotHost) -> None:
    host.machine.missing_images.add("veil.dev/busybox:1")
    await world.pod("a")
    await eventually(lambda: world.pods("reason") == ["ImagePullBackOff"])
    assert "busybox" in world.pods("message")[0]


@pytest.mark.parametrize(("limit", "value"), [("LOGS_MAX", 1), ("LOGS_MAX_BYTES", 1500), ("LOGS_KEPT_S", 6)])
@pytest.mark.long
async def test_old_logs_go_and_records_stay(
    world: PoolWorld, host: SlotHost, monkeypatch: pytest.MonkeyPatch, limit: str, value: int
) -> None:
    monkeypatch.setattr(desk, limit, value)
    host.machine.behaviours["true",] = Behaviour(stdout=bytes(1000), exit_code=0)
    for name in "ab":
        await world.pod(name)
        await asyncio.sleep(4)
    await host.desk.tend()
    with pytest.raises(NotFound):
        await world.log("a")
    assert (len(await world.log("b")), len(host.slots.records), world.pods()) == (1000, 1, ["Succeeded"] * 2)
