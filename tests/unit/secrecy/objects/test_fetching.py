"""Who is asked for a content, and which nodes fetch a sealed part."""

import pytest

from tests.doubles.api import a_workload
from tests.doubles.mesh.network import BLOB_GET
from tests.unit.secrecy.objects.world import Node, World, cluster, envelope_of, valid
from veil.base.types import Digest
from veil.cluster.mesh.holders import get_from
from veil.cluster.mesh.ports import PeerState
from veil.model.wire.objects import Envelope
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.copies import COPIES

pytestmark = pytest.mark.looptime


async def applied(world: World) -> tuple[Envelope, Node, Contents]:
    """Returns a workload's envelope, and a node that got no copy of its parts."""
    await world.first.writer.apply(valid(a_workload(confidential=False)), None)
    await world.settle()
    envelope = envelope_of(world.first)
    node = next(one for one in world.others if envelope.resources not in one.mesh.blobs)
    return envelope, node, Contents(node.mesh, node.identity, node.projection)


async def test_only_the_home_node_is_asked_for_a_body() -> None:
    async with cluster(8) as world:
        envelope, node, contents = await applied(world)
        node.mesh._members = dict(reversed(node.mesh._members.items()))  # a search would come to the home node last
        assert await contents.body(envelope) is not None
        asked = [one.receiver for one in world.network.passed if (one.protocol, one.leg) == (BLOB_GET, "request")]
        assert asked == [world.first.identity.peer_id]


async def test_a_sealed_part_stays_with_the_home_node_and_its_copies() -> None:
    async with cluster(8) as world:
        envelope, _, _ = await applied(world)
        opened = [await Contents(one.mesh, one.identity, one.projection).resources(envelope) for one in world.nodes]
        assert [one is not None for one in opened] == [True] + [False] * 7
        assert sum(envelope.resources in one.mesh.blobs for one in world.nodes) == 1 + COPIES


async def test_a_node_fetches_a_sealed_part_when_it_is_lent_the_key() -> None:
    async with cluster(8) as world:
        envelope, node, contents = await applied(world)
        assert await contents.resources(envelope) is None
        home, digest = world.first, Digest(envelope.resources)
        key = await Contents(home.mesh, home.identity, home.projection).key(envelope, digest)
        assert key is not None
        contents.lend({digest: key}, life=node.projection.life(envelope.object_id).name, instead_of=())
        assert await contents.resources(envelope) is not None


async def test_the_copies_are_found_when_the_home_node_is_lost() -> None:
    async with cluster(8) as world:
        envelope, _, contents = await applied(world)
        world.network.kill(world.first.identity.peer_id)
        assert await contents.body(envelope) is not None


async def test_a_holder_is_asked_although_it_is_suspected() -> None:
    async with cluster(3) as world:
        holder, asker = world.others
        digest = await holder.mesh.put(b"content")
        asker.mesh.see(holder.identity.peer_id, PeerState.SUSPECT)
        assert await get_from(asker.mesh, digest, [holder.identity.peer_id], deadline_s=3.0) == b"content"
