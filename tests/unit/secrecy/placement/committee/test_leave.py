"""Four organisations, with the registry as nodes read it: what is pinned to another's node waits until somebody gives leave."""

import msgspec
import pytest

from tests.doubles.chain.registry import FakeChain
from tests.unit.secrecy.placement.simulator import cluster as simulated_cluster
from tests.unit.secrecy.placement.simulator.cluster import ADMIN, Cluster
from veil.base.types import Generation
from veil.cluster.chain.records import ASK_FREELY
from veil.model.released.node_info import NodeInfoV3
from veil.model.wire.codec import decode, encode
from veil.model.wire.nodes import NodeInfo
from veil.model.wire.objects import KINDS, Envelope, encode_envelope, object_id
from veil.model.wire.signed import sign
from veil.node.view import NodeView
from veil.secrecy.placement import reasons

pytestmark = pytest.mark.looptime


class AskingView(simulated_cluster.View):
    """Who asks, and what the cluster allows, as a node finds it."""

    def __init__(self, projection, key_epoch):
        super().__init__(projection, key_epoch)
        node = NodeView(projection, lambda: key_epoch)
        self.policy, self.asker = node.policy, node.asker


async def pinned(cluster, number):
    """A workload of the first organisation that runs, and from then on selects that node alone."""
    owner = cluster.members[0].chain
    await owner.apply_object(KINDS["Namespace"], object_id("team", ""), Generation(0), b"space")
    for member in cluster.members:
        info = NodeInfo(peer=member.peer, sequence=2, name=f"n{member.number}", addresses=(), labels={"zone": f"{member.number}"})
        await member.chain.publish_node_info(
            member.peer, encode(sign(member.identity, member.chain.cluster, NodeInfoV3.of(info)))
        )
    workload = await cluster.apply("web", 1)
    await cluster.all_bound(workload)
    row = cluster.members[0].projection.object(2, workload.id)
    envelope = msgspec.structs.replace(decode(row.envelope, Envelope), node_selector={"zone": f"{number}"})
    workload.generation = await owner.apply_object(2, workload.id, row.generation, encode_envelope(envelope))
    return workload


def waits_for_leave(cluster):
    return any(reasons.FEW_CANDIDATES in member.reports.history for member in cluster.members)


async def test_a_pinned_workload_waits_until_the_registry_gives_leave(tmp_path, monkeypatch):
    monkeypatch.setattr(simulated_cluster, "View", AskingView)
    async with Cluster(tmp_path, nodes=4) as cluster:
        workload = await pinned(cluster, 2)
        await cluster.until(lambda: waits_for_leave(cluster))
        assert not any(cluster.holders(key) for key in cluster.keys(workload))
        await FakeChain(cluster.ledger, ADMIN).grant_role(ASK_FREELY, cluster.members[0].operator)
        await cluster.all_bound(workload)
        assert cluster.holders(cluster.keys(workload)[0]) == [2]


@pytest.mark.long(in_ci=True)
async def test_a_workload_that_is_pinned_to_its_owner_s_node_needs_no_leave(tmp_path, monkeypatch):
    monkeypatch.setattr(simulated_cluster, "View", AskingView)
    async with Cluster(tmp_path, nodes=4) as cluster:
        workload = await pinned(cluster, 0)
        await cluster.all_bound(workload)
        assert cluster.holders(cluster.keys(workload)[0]) == [0]
        assert not waits_for_leave(cluster)
