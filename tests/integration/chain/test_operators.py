"""On a real registry: readers give a node an account's rights, and a namespace an account's privileges, only by its own word.

Released registries ask no account: tests/unit/cluster/chain/events has the readers' side of those.
"""

import pytest

from tests.integration.chain.deployed import Deployed
from veil.base.identity import Identity
from veil.base.types import Generation
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.events.history import read_registry
from veil.cluster.chain.records import role_address, role_id
from veil.cluster.channel.authority import Authority
from veil.errors import Conflict
from veil.model.released.node_info import NodeInfoV3
from veil.model.wire.codec import encode
from veil.model.wire.nodes import NodeInfo, prove_possession
from veil.model.wire.objects import KINDS, object_id
from veil.model.wire.signed import sign
from veil.secrecy.access.access import Access
from veil.secrecy.access.table import Party

pytestmark = pytest.mark.chain
SPACE = object_id("team", "")
HALF = SPACE[:16]


async def publish(client: RegistryChain, identity: Identity) -> None:
    info = NodeInfo(peer=identity.peer_id, sequence=1, name=identity.peer_id.hex()[:8], addresses=())
    await client.publish_node_info(identity.peer_id, encode(sign(identity, client.cluster, NodeInfoV3.of(info))))


async def joined(deployed: Deployed, index: int, identity: Identity) -> RegistryChain:
    """A node with an operator of its own, which has published its info."""
    client = await deployed.client(index)
    proof = prove_possession(identity, client.cluster, client.operator)
    await client.register_node_with_proof(identity.peer_id, client.operator, proof)
    await (await deployed.client(0)).approve_node(identity.peer_id)
    await publish(client, identity)
    return client


async def may_view(reader: RegistryChain, identity: Identity) -> bool:
    """What a home node asks before it gives away keys to what is sealed."""
    return Party.VIEWER in Access(await read_registry(reader)).parties(identity.peer_id, HALF)


async def test_a_member_does_not_see_an_owner_s_secrets_by_naming_it_as_its_operator(deployed: Deployed) -> None:
    home, other = Identity.generate(), Identity.generate()
    owner, stranger = await joined(deployed, 1, home), await joined(deployed, 2, other)
    await owner.apply_object(KINDS["Namespace"], SPACE, Generation(0), b"team")
    await owner.set_home_peers(HALF, [home.peer_id])
    assert not await may_view(stranger, other)
    for client in (stranger, owner):
        await client.set_operator(other.peer_id, owner.operator, prove_possession(other, stranger.cluster, owner.operator))
        assert not await may_view(stranger, other)
    await publish(owner, other)
    assert await may_view(stranger, other)


async def test_an_administrator_does_not_see_an_owner_s_secrets_by_registering_a_node_for_it(deployed: Deployed) -> None:
    home, other = Identity.generate(), Identity.generate()
    owner, admin = await joined(deployed, 1, home), await deployed.client(0)
    await owner.apply_object(KINDS["Namespace"], SPACE, Generation(0), b"team")
    await owner.set_home_peers(HALF, [home.peer_id])
    proof = prove_possession(other, admin.cluster, owner.operator)
    await admin.register_node_with_proof(other.peer_id, owner.operator, proof)
    with pytest.raises(Conflict) as refused:
        await admin.approve_node(other.peer_id)
    assert "veil node register" in refused.value.hint
    assert not await may_view(admin, other)


async def test_a_home_node_does_not_take_another_s_seat_by_naming_its_operator(deployed: Deployed) -> None:
    homes = [Identity.generate() for _ in range(3)]
    clients = [await joined(deployed, index + 1, identity) for index, identity in enumerate(homes)]
    await clients[2].apply_object(KINDS["Namespace"], SPACE, Generation(0), b"team")
    await clients[2].set_home_peers(HALF, [one.peer_id for one in homes])
    proof = prove_possession(homes[0], clients[0].cluster, clients[1].operator)
    await clients[0].set_operator(homes[0].peer_id, clients[1].operator, proof)
    projection = await read_registry(clients[0])
    tip = projection.tip()
    assert tip is not None
    assert [seat.peer for seat in Authority(projection, tip.number).seats(HALF)] == [one.peer_id for one in homes]


async def test_the_registry_and_its_readers_agree_who_owns_a_namespace(deployed: Deployed) -> None:
    """It is offered to a role's address, and accepted by a holder of the role."""
    node, team = Identity.generate(), role_id("TEAM")
    admin, holder = await deployed.client(), await joined(deployed, 1, node)
    await admin.apply_object(KINDS["Namespace"], SPACE, Generation(0), b"team")
    await admin.grant_role("TEAM", holder.operator)

    async def owns() -> set[bool]:
        access = Access(await read_registry(admin))
        on_chain = bool(await admin.rights_of(HALF, holder.operator))
        return {on_chain, access.may_view(holder.operator, HALF), access.is_own(node.peer_id, HALF)}

    await admin.set_namespace_owner(HALF, role_address(team))
    assert await owns() == {False}
    await holder.set_namespace_owner_role(HALF, team)
    assert await owns() == {True}
