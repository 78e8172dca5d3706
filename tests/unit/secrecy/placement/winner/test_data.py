"""A replica whose data is on a node is placed there, and nowhere else; all nodes are asked as ever."""

import asyncio

import msgspec
import pytest

from tests.unit.secrecy.placement.simulator.cluster import Cluster
from veil.cluster.mesh.ports import PeerState
from veil.model.wire.codec import decode, digest
from veil.model.wire.objects import Annex, Envelope, encode_envelope
from veil.model.wire.steering import Steering, place_of
from veil.secrecy.placement.ports import Asker

pytestmark = pytest.mark.looptime


async def note(cluster, workload, place):
    """What a home node writes once the replica runs."""
    chain, projection = cluster.members[0].chain, cluster.members[0].projection
    row = projection.object(2, workload.id)
    envelope = msgspec.structs.replace(decode(row.envelope, Envelope), steering=Steering(places=(place,)))
    generation = await chain.apply_object(2, workload.id, row.generation, encode_envelope(envelope))
    await asyncio.sleep(1)
    assert projection.object(2, workload.id).template_generation == workload.generation < generation


def give_leave(cluster):
    for member in cluster.members:
        member.service.local.view.asker = lambda of: Asker(free=True)


@pytest.mark.long(in_ci=True)
async def test_it_comes_back_to_its_data_and_waits_while_that_node_is_away(tmp_path):
    async with Cluster(tmp_path) as cluster:
        give_leave(cluster)
        workload = await cluster.apply("db", 1)
        await cluster.all_bound(workload)
        (key,) = cluster.keys(workload)
        (number,) = cluster.holders(key)
        home = cluster.members[number]
        await note(cluster, workload, place_of(home.peer))
        await home.kill()
        cluster.network.set_state(home.peer, PeerState.DEAD)

        def reasons():
            told = [member.reports.shown.get(key) for member in cluster.members if member is not home]
            return [one[0].reason for one in told if one]

        await cluster.until(lambda: "DataStays" in reasons(), 600)
        await asyncio.sleep(60)
        assert cluster.holders(key) == [], "no other node has its data"
        home.journal_path.unlink()  # it forgets that it held the replica: only a round brings it back
        await home.revive()
        give_leave(cluster)
        await cluster.until(lambda: cluster.holders(key) == [number], 300)


async def test_data_comes_to_no_stranger_without_leave(tmp_path):
    """Whoever has it is asked alone from then on."""
    async with Cluster(tmp_path) as cluster:
        for member in cluster.members:
            member.service.local.view.asker = lambda of: Asker(accounts=frozenset({cluster.members[2].operator}))
        workload = await cluster.apply("db", 1, places=("",))
        await cluster.all_bound(workload, 120)
        assert cluster.holders(*cluster.keys(workload)) == [2]


@pytest.mark.long(in_ci=True)
async def test_places_in_an_annex_hold_a_replica_back_until_nodes_have_that(tmp_path):
    async with Cluster(tmp_path) as cluster:
        give_leave(cluster)
        workload = await cluster.apply("db", 0)
        await asyncio.sleep(1)
        first, annex = cluster.members[0], Annex(object_id=workload.id, places=(place_of(cluster.members[2].peer),))
        row = first.projection.object(2, workload.id)
        changes = {"replicas": 1, "steering": Steering(places_in_annex=True), "annex": digest(annex)}
        envelope = msgspec.structs.replace(decode(row.envelope, Envelope), **changes)
        await first.chain.apply_object(2, workload.id, row.generation, encode_envelope(envelope))
        workload.wanted = 1
        await asyncio.sleep(30)
        assert cluster.holders(*cluster.keys(workload)) == []
        for member in cluster.members:
            member.projection.annexes[digest(annex)] = annex
        await cluster.all_bound(workload, 300)
        assert cluster.holders(*cluster.keys(workload)) == [2]
