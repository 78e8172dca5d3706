"""An organisation's further machines become home nodes, unless the owner chooses."""

from dataclasses import replace

import pytest

from tests.doubles.api import verbs_of
from tests.doubles.clocks import LoopClock
from tests.unit.features.task_pools.pool_world import USER, target
from tests.unit.node.world import SeededRandom
from tests.unit.secrecy.objects.world import cluster
from veil.api.kinds import KINDS
from veil.api.targets import Options
from veil.base.identity import peer_id_text
from veil.cluster.mesh.ports import PeerState
from veil.model.wire.nodes import NodeInfo
from veil.model.wire.objects import namespace_id
from veil.node.homes.further import FurtherHomes
from veil.secrecy.access.access import Access
from veil.secrecy.homes.automatic import AUTOMATIC, LABEL
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.reader import ChainReader

pytestmark = pytest.mark.looptime

NAMESPACE = next(kind for kind in KINDS if kind.stored == "Namespace" and kind.resource.group)


class Organisation:
    def __init__(self, world):
        self.world, self.node = world, world.first
        self.peers = [node.identity.peer_id for node in world.nodes]

    def start(self, number, **changes):
        peer, projection = self.peers[number], self.node.projection
        row = replace(projection.node(peer), info=NodeInfo(peer=peer, sequence=1, name=f"node-{number}", addresses=()), **changes)
        with projection.batch() as writer:
            writer.put_node(row)
        self.world.network.set_state(peer, PeerState.ALIVE)

    async def apply(self, manager, labels=None, **spec):
        metadata = {"name": "lab"} | ({"labels": labels} if labels else {})
        obj = {"apiVersion": "veil.dev/v1alpha1", "kind": "Namespace", "metadata": metadata, "spec": spec}
        verbs = verbs_of(self.node.store, self.node.writer, LoopClock(), SeededRandom())
        await verbs.patch(
            USER,
            replace(target(NAMESPACE), namespace="", name="lab"),
            "application/apply-patch+yaml",
            obj,
            Options(manager=manager),
        )

    async def homes(self, name="lab"):
        node = self.node
        reader = ChainReader(node.store, node.projection, Contents(node.mesh, node.identity, node.projection), node.mesh)
        await reader.sync()
        await FurtherHomes(node.chain, node.mesh, node.store, Access(node.projection), node.acting.acts).sync()
        await self.world.settle()
        await reader.sync()
        return [self.peers.index(home) for home in node.projection.namespace(namespace_id(name)).homes]


@pytest.fixture
async def lab():
    async with cluster(5) as world:
        lab = Organisation(world)
        lab.start(0)
        await lab.apply("veil-founding", {LABEL: AUTOMATIC})
        yield lab


async def test_own_machines_are_added_up_to_three_and_one_that_has_left_is_replaced(lab):
    lab.start(4, operator="0x" + "22" * 20)
    for number, homes in ((1, [0, 1]), (2, [0, 1, 2]), (3, [0, 1, 2])):
        await lab.apply("veil", {"step": str(number)}, unlistedPorts="Closed")
        lab.start(number)
        assert await lab.homes() == homes
    lab.start(1, status="Gone")
    assert await lab.homes() == [0, 2, 3]
    assert await lab.homes("default") == [0]


async def test_a_namespace_that_gets_the_label_later_is_completed(lab):
    await lab.apply("veil-founding", {"other": "label"})
    lab.start(1)
    assert await lab.homes() == [0]
    await lab.apply("veil-founding", {LABEL: AUTOMATIC})
    assert await lab.homes() == [0, 1]


@pytest.mark.parametrize("is_added", [False, True])
async def test_the_owners_list_stays(lab, is_added):
    lab.start(1)
    if is_added:
        assert await lab.homes() == [0, 1]
    await lab.apply("veil", homePeers=[peer_id_text(lab.peers[0])])
    assert await lab.homes() == [0]
    assert (LABEL in lab.node.store.get("Namespace", "", "lab")["metadata"].get("labels", {})) != is_added
