"""What instances use is told to home nodes by whoever runs them, and to nobody else."""

from collections.abc import Collection

import pytest

from tests.unit.node.world import HELLO, World
from veil.base.identity import Identity, peer_id_text
from veil.base.types import Generation, Obj, ObjectId, PeerId, ReplicaKey, SystemClock
from veil.host.agent.machine.disk_scans import DiskScans
from veil.host.agent.machine.use import Used
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.use import InstancesUse, UseQuestion
from veil.node.peers.use import USE, MeshUse

pytestmark = pytest.mark.looptime


class Measured:
    """One replica of each workload that is asked for; the figures name the node."""

    def __init__(self, figure: int) -> None:
        self.figure = figure

    async def used(self, objects: Collection[ObjectId]) -> list[Used]:
        return [Used(ReplicaKey(of, Generation(1), self.figure), "main", self.figure, self.figure, self.figure) for of in objects]

    async def held(self, key: ReplicaKey) -> int:
        return self.figure << 20


def source(world: World, identity: Identity, figure: int) -> MeshUse:
    mesh, measured = world.network.mesh(identity.peer_id), Measured(figure)
    disk = DiskScans(measured.held, SystemClock())
    return MeshUse(identity=identity, mesh=mesh, access=world.view.access, measuring=measured, disk=disk)  # type: ignore[arg-type]


def instance(replica: int, peer: PeerId | None) -> Obj:
    return {
        "metadata": {"namespace": "default", "name": f"hello-1-{replica}"},
        "spec": {"workload": "hello", "generation": 1, "replica": replica},
        "status": {"peer": peer_id_text(peer)} if peer else {},
    }


@pytest.fixture
async def world() -> World:
    world = await World().start()
    await world.workload()
    await world.namespace(world.identity.peer_id)
    return world


async def test_a_home_node_asks_each_winner_for_its_own(world: World) -> None:
    home = source(world, world.identity, 1)
    source(world, world.other, 2)
    instances = [instance(1, world.identity.peer_id), instance(2, world.other.peer_id), instance(3, None)]
    found = await home.used(instances)
    assert {name: ([one.cpu_milli for one in use.containers], use.disk_bytes) for name, use in found.items()} == {
        ("default", "hello-1-1"): ([1], 1 << 20),
        ("default", "hello-1-2"): ([2], 2 << 20),
    }


async def test_a_winner_that_is_away_keeps_the_others_from_nothing(world: World) -> None:
    home = source(world, world.identity, 1)
    source(world, world.other, 2)
    world.network.partition([world.identity.peer_id], [world.other.peer_id])
    found = await home.used([instance(1, world.identity.peer_id), instance(2, world.other.peer_id)])
    assert found.keys() == {("default", "hello-1-1")}


async def test_who_may_not_read_a_workload_is_told_nothing_of_it(world: World) -> None:
    source(world, world.identity, 1)
    question = encode(UseQuestion(objects=(HELLO,)))
    asker = world.network.mesh(world.other.peer_id)
    assert decode(await asker.request(world.identity.peer_id, USE, question), InstancesUse).instances == ()


async def test_own_instances_are_those_of_the_operators_namespaces(world: World) -> None:
    home = source(world, world.identity, 1)
    world.register(world.identity, name="home")
    theirs = instance(1, None) | {"metadata": {"namespace": "theirs", "name": "hello-1-1"}}
    assert (home.is_own(instance(1, None)), home.is_own(theirs)) == (True, False)
