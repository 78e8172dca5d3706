"""Which waiting workloads share a pool, and how a home node runs one."""

import asyncio
from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest

from tests.unit.node.world import World
from veil.base.types import ReplicaKey
from veil.errors import ChainUnavailable
from veil.features.place_pools import capability
from veil.features.place_pools.plan import PLACES_MAX, REPLICAS_MAX, WaitingWorkload, envelope_for, pools_of, share_out, size_for
from veil.features.place_pools.pool import PlacePool, PoolHost
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Envelope, Resources, encode_envelope
from veil.model.wire.placement.rounds import Bound, Leaf
from veil.model.wire.placement.takeovers import OfferedPlaces, PoolWanted
from veil.model.wire.steering import Steering
from veil.node.parts.feature_ports import ports_for
from veil.secrecy.placement import reasons
from veil.secrecy.placement.log.takeovers import POOL_MAX_S, constraints_of
from veil.secrecy.placement.settings import LAN

pytestmark = pytest.mark.looptime

MIB = 1 << 20


def waiting(name, replicas=1, cpu_milli=100, memory_bytes=64 * MIB, **fields):
    envelope = Envelope(**({"kind": "Workload", "namespace": "team", "policy": "BinPack"} | fields), name=name, uid=bytes(16))
    resources = Resources(containers={"main": ContainerResources(cpu_milli=cpu_milli, memory_bytes=memory_bytes)})
    return WaitingWorkload(envelope, resources, tuple(ReplicaKey(envelope.object_id, 1, one) for one in range(replicas)))


def place(node, number):
    nothing = bytes(32)
    named = {"object_id": nothing, "generation": 1, "replica": number, "round": bytes(16), "epoch": 1, "checked": True}
    leaf = Leaf(salt=nothing, transcript=nothing, peer=bytes([node]) * 32, **named)
    return Bound(leaf=leaf, shard=0, sequence=1, root=nothing, proof=())


ALIKE = [waiting(f"web-{number}") for number in range(3)]


@pytest.mark.parametrize(
    "other",
    [
        {"namespace": "other"},
        {"policy": "Spread"},
        {"node_selector": {"zone": "a"}},
        {"organisations": (bytes(20),)},
        {"cpu_milli": 300},
        {"memory_bytes": 4096 * MIB},
        {"replicas": REPLICAS_MAX + 1},
        {"anti_affinity": True},
        {"together": True},
        {"steering": Steering(places=("",))},
    ],
    ids=str,
)
def test_only_small_workloads_that_ask_the_same_share_a_pool(other):
    assert pools_of([*ALIKE, waiting("other", **other)]) == [ALIKE]


def test_two_workloads_get_no_pool_and_many_get_several():
    assert pools_of(ALIKE[:2]) == []
    assert [len(pool) for pool in pools_of(waiting(f"w{number}", 2) for number in range(40))] == [PLACES_MAX // 2, 8]


def test_a_place_fits_each_replica_and_the_pool_asks_what_they_ask():
    workloads = [waiting("a", 2, 200, 64 * MIB, node_selector={"zone": "a"}), waiting("b", 1, 70, 200 * MIB)]
    size, envelope = size_for(workloads).total(), envelope_for(workloads, bytes(16))
    assert (size.cpu_milli, size.memory_bytes, envelope.replicas) == (200, 200 * MIB, 3)
    assert constraints_of(envelope) == constraints_of(workloads[0].envelope)
    assert b"!pool" in encode_envelope(envelope), "a node that does not know pools must not take it for a workload"


@pytest.mark.parametrize(("policy", "nodes"), [("BinPack", [[1, 1], [2, 2]]), ("Spread", [[1, 2], [1, 2]])])
def test_a_workload_s_places_follow_its_policy(policy, nodes):
    shared = share_out([waiting(name, 2, policy=policy) for name in "abc"], [place(1, 0), place(1, 1), place(2, 2), place(2, 3)])
    assert [[one.leaf.peer[0] for one in own] for own in shared.values()] == nodes


class Cluster:
    """Finds ``room`` places when it is asked, and lets each workload take what it is offered."""

    def __init__(self, room):
        self.room, self.pools, self.placed, self.waits, self.deleted = room, {}, {}, [], []
        self.host = PoolHost(
            settings=LAN,
            create=self.create,
            delete=self.delete,
            generation=lambda of: 1 if of in self.pools else None,
            placed=self.placed.get,
            tell=self.tell,
        )

    async def create(self, envelope, resources):
        await asyncio.sleep(1)
        self.pools[envelope.object_id] = envelope

    async def delete(self, obj):
        self.deleted.append(obj["metadata"]["name"])

    def tell(self, message):
        match message:
            case PoolWanted():
                self.placed |= {ReplicaKey(message.object_id, 1, one): place(1, one) for one in range(self.room)}
            case OfferedPlaces(places=()):
                self.waits.append(asyncio.get_running_loop().time())
            case OfferedPlaces():
                self.placed[ReplicaKey(message.object_id, 1, 0)] = message.places[0]


@pytest.mark.parametrize("room", [3, 2, 0])
async def test_a_pool_hands_out_the_places_that_it_got_and_is_deleted(room):
    cluster, began_s = Cluster(room), asyncio.get_running_loop().time()
    pool = PlacePool(cluster.host, ALIKE, bytes(16))
    await pool.run()
    assert [one.keys[0] in cluster.placed for one in ALIKE] == [number < room for number in range(3)]
    assert cluster.deleted == [pool.envelope.name]
    assert cluster.waits[0] == began_s, "the workloads wait from the start"
    assert cluster.waits[-1] - began_s < (2 if room == 3 else LAN.commit_s + LAN.release_s + 2)


@pytest.mark.parametrize(
    ("reason", "placed_s", "ends_s"),
    [(reasons.PLACING, 60, 60), (reasons.PLACING, 600, POOL_MAX_S - LAN.offer_s - LAN.reserve_s), (reasons.NO_NODE_FITS, 60, 1)],
    ids=["behind other rounds", "behind too many", "without room"],
)
async def test_a_pool_waits_while_its_coordinator_looks_for_places(reason, placed_s, ends_s):
    cluster, loop = Cluster(0), asyncio.get_running_loop()
    pool, began_s = PlacePool(cluster.host, ALIKE, bytes(16)), loop.time()
    pool.reasons = dict.fromkeys(range(3), reason)
    room = loop.call_later(placed_s, setattr, cluster, "room", 3)
    await pool.run()
    room.cancel()
    assert ends_s <= loop.time() - began_s <= ends_s + LAN.renew_s + 1
    assert all(one.keys[0] in cluster.placed for one in ALIKE) == (placed_s == ends_s)


async def test_workloads_stop_waiting_for_a_pool_that_cannot_be_anchored():
    async def fails(envelope, resources):
        await asyncio.sleep(1)
        raise ChainUnavailable("no endpoint answers")

    cluster = Cluster(3)
    await PlacePool(replace(cluster.host, create=fails), ALIKE, bytes(16)).run()
    await asyncio.sleep(LAN.lease_s)
    assert (len(cluster.waits), cluster.deleted) == (len(ALIKE), [])


@pytest.mark.parametrize(("stays_queued", "pools"), [(True, 1), (False, 0)])
async def test_replicas_that_wait_before_the_home_node_has_read_their_workloads_get_a_pool(monkeypatch, stays_queued, pools):
    read, node = {}, Mock(**{"writers.writer": AsyncMock(), "replicas.placement.local.settings": LAN})
    node.local.random.bytes = bytes
    node.state.follower.standstill = None
    node.state.contents.resources = AsyncMock(return_value=ALIKE[0].resources)
    monkeypatch.setattr(capability, "find_workload", lambda view, of: read.get(of))
    monkeypatch.setattr(capability, "are_allowed", lambda view: True)
    home = capability.PlacePoolsCapability(ports_for("place_pools", node))
    (report,) = node.replicas.placement.follow_queue.call_args.args
    for is_queued in (True, stays_queued):
        for one in ALIKE:
            report(one.keys[0], is_queued)
    read.update({one.envelope.object_id: Mock(envelope=one.envelope, generation=1) for one in ALIKE})
    await home.loops()[0].work()
    await asyncio.sleep(0)
    await home.close()
    assert node.writers.writer.create_without_template.await_count == pools


async def test_a_pool_that_was_written_before_this_node_acts_is_swept():
    world = await World().start()
    node = Mock(**{"writers.writer": AsyncMock(), "state.projection": world.projection, "state.acting.acts.return_value": False})
    sweep = capability.PlacePoolsCapability(ports_for("place_pools", node)).loops()[1].work
    await sweep()
    pool = envelope_for(ALIKE, bytes(16))
    world.anchor("Workload", pool.object_id, encode_envelope(pool))
    await world.workload()
    await sweep()
    node.state.acting.acts.return_value = True
    for deletions in (0, 1, 2):  # a deletion that leaves the pool on the chain is repeated
        await sweep()
        assert node.writers.writer.delete.await_count == deletions
