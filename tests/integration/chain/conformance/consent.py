"""No account becomes an operator or an owner without its own call, and accounts that got a node count as one organisation."""

from functools import partial

import pytest

from tests.integration.chain.conformance.setting import NAMESPACE, PROOF, SPACE, Bench, advance_to, digest, join, peer, replay
from veil.base.types import Generation, PeerId, Shard
from veil.cluster.chain.administration import TURN_S
from veil.cluster.chain.ports import NodeRegistered, NodeStatus, OrganisationChanged, OtherEvent, RightsEnded
from veil.cluster.chain.records import NamespaceOwner, Right, role_address, role_id
from veil.errors import Conflict, Forbidden, NotYet

HALF = SPACE[:16]


async def handed_on(bench: Bench, giver: int, taker: int) -> PeerId:
    """Account ``giver`` has one more node approved, and account ``taker`` takes it over."""
    admin, first, second = await bench.client(0), await bench.client(giver), await bench.client(taker)
    node = peer(f"node of {giver} for {taker}")
    await first.register_node_with_proof(node, first.operator, PROOF)
    await admin.approve_node(node)
    await first.set_operator(node, second.operator, PROOF)
    await second.set_operator(node, second.operator, PROOF)
    return node


async def a_node_is_offered_and_accepted(bench: Bench) -> None:
    node = await join(bench, 1)
    first, second, stranger = await bench.client(1), await bench.client(2), await bench.client(3)
    assert await first.asks_consent()
    before = (await first.head()).rv
    await first.set_operator(node, second.operator, PROOF)
    assert await stranger.offered_operator(node) == second.operator
    assert (await replay(first)).since(before) == [OtherEvent(rv=before + 1, name="OperatorOffered")]
    with pytest.raises(Forbidden):
        await second.publish_node_info(node, b"not yet")
    for named in (stranger, second):
        with pytest.raises(Forbidden):
            await stranger.set_operator(node, named.operator, PROOF)
    await second.set_operator(node, second.operator, PROOF[::-1])
    assert await stranger.offered_operator(node) is None
    assert (await replay(first)).since(before + 1)[:3] == [
        OtherEvent(rv=before + 2, name="OperatorOffered"),
        OrganisationChanged(rv=before + 3, operator=second.operator, organisation=first.operator),
        NodeRegistered(rv=before + 4, peer=node, operator=second.operator, proof=PROOF[::-1]),
    ]


async def an_offer_of_a_node_ends(bench: Bench) -> None:
    """When it is withdrawn, with a new payee, and with the node."""
    node = await join(bench, 1)
    admin, first, second = await bench.client(0), await bench.client(1), await bench.client(2)

    async def registered_anew() -> None:
        await admin.remove_node(node)
        await join(bench, 1)

    for end in (
        partial(first.set_operator, node, first.operator, PROOF),
        partial(first.set_payee, node, first.operator),
        registered_anew,
    ):
        await first.set_operator(node, second.operator, PROOF)
        await end()
        assert await admin.offered_operator(node) is None
        with pytest.raises(Forbidden):
            await second.set_operator(node, second.operator, PROOF)


async def a_node_in_another_name_awaits_its_operator(bench: Bench) -> None:
    admin, named = await bench.client(0), await bench.client(1)
    for node, confirm in ((peer("proven"), named.prove_node), (peer("described"), named.publish_node_info)):
        await admin.register_node_with_proof(node, named.operator, PROOF)
        assert await admin.awaits_operator(node)
        with pytest.raises(Conflict, match="has not confirmed"):
            await admin.approve_node(node)
        with pytest.raises(Conflict, match="has not confirmed"):
            await admin.approve_node_of(node, named.operator)
        await confirm(node, PROOF)
        assert not await admin.awaits_operator(node)
        await admin.approve_node(node)


async def a_squatter_is_replaced_in_one_step(bench: Bench) -> None:
    admin, squatter, owner = await bench.client(0), await bench.client(1), await bench.client(2)
    node = peer("wanted")
    await squatter.register_node_with_proof(node, squatter.operator, PROOF)
    await squatter.stake(node, 5)
    with pytest.raises(Forbidden):
        await owner.reassign_node(node, owner.operator)
    await admin.reassign_node(node, owner.operator)
    assert await admin.credit_of(squatter.operator) == 5
    with pytest.raises(Conflict):
        await admin.approve_node(node)
    await owner.prove_node(node, PROOF)
    await admin.approve_node_of(node, owner.operator)
    with pytest.raises(Conflict):
        await admin.reassign_node(node, squatter.operator)


async def a_namespace_is_offered_and_accepted(bench: Bench) -> None:
    """An offer ends when it is withdrawn, and with the namespace."""
    admin, owner, heir = await bench.client(0), await bench.client(1), await bench.client(2)
    generation = await owner.apply_object(NAMESPACE, SPACE, Generation(0), b"space")

    async def created_anew() -> None:
        await owner.delete_object(NAMESPACE, SPACE, generation)
        await owner.apply_object(NAMESPACE, SPACE, Generation(0), b"space")

    for giver, end in ((admin, partial(owner.set_namespace_owner, HALF, owner.operator)), (owner, created_anew)):
        await giver.set_namespace_owner(HALF, heir.operator)
        assert (await heir.offered_owner(HALF), await heir.rights_of(HALF, heir.operator)) == (heir.operator, Right.NONE)
        await end()
        with pytest.raises(Forbidden):
            await heir.set_namespace_owner(HALF, heir.operator)
    await owner.set_namespace_owner(HALF, heir.operator)
    await heir.set_namespace_owner(HALF, heir.operator)
    assert (await heir.offered_owner(HALF), await heir.namespace_owner(HALF)) == (None, NamespaceOwner(heir.operator))
    ended = [event.by for event in (await replay(admin)).events if isinstance(event, RightsEnded)]
    assert ended == [owner.operator, heir.operator]


async def a_role_accepts_a_namespace_by_a_holder(bench: Bench) -> None:
    """Also where the offer named only the role's address."""
    admin, owner, holder = await bench.client(0), await bench.client(1), await bench.client(2)
    team = role_id("TEAM")
    await owner.apply_object(NAMESPACE, SPACE, Generation(0), b"space")
    await owner.set_namespace_owner(HALF, role_address(team))
    with pytest.raises(Forbidden):
        await holder.set_namespace_owner_role(HALF, team)
    await admin.grant_role("TEAM", holder.operator)
    with pytest.raises(Forbidden):
        await holder.set_namespace_owner(HALF, role_address(team))
    assert await admin.namespace_owner(HALF) == NamespaceOwner(owner.operator)
    await holder.set_namespace_owner_role(HALF, team)
    assert await admin.namespace_owner(HALF) == NamespaceOwner(role_address(team), team)


async def accounts_count_for_the_organisation_they_came_from(bench: Bench) -> None:
    """Until they have no member left, and a node of their own is approved."""
    admin, first, second, third = [await bench.client(index) for index in range(4)]
    lost = await join(bench, 0)
    await join(bench, 1)
    await handed_on(bench, 1, 2)
    last = await handed_on(bench, 2, 3)
    assert {await admin.organisation_of(one.operator) for one in (first, second, third)} == {first.operator}
    assert await admin.down_signers() == 2, "of two organisations, though there are four accounts"
    with pytest.raises(Forbidden, match="organisation"):
        await admin.mark_down(lost, 1, [await one.sign_mark_down(lost, 1) for one in (first, second, third)])
    await third.set_node_status(last, NodeStatus.LEAVING)
    await join(bench, 3)
    assert await admin.organisation_of(third.operator) == third.operator
    await admin.mark_down(lost, 1, [await one.sign_mark_down(lost, 1) for one in (second, third)])


async def an_organisation_has_one_turn(bench: Bench) -> None:
    await join(bench, 1)
    await handed_on(bench, 1, 2)
    await join(bench, 3)
    first, second, other = await bench.client(1), await bench.client(2), await bench.client(3)
    shard, rows = Shard(5), (digest("root"), 1, digest("data"))
    begins_s = await first.take_turn(shard)
    with pytest.raises(NotYet) as refused:
        await second.take_turn(shard)
    assert refused.value.at_s == begins_s
    assert await other.take_turn(shard) == begins_s + TURN_S
    await advance_to(bench, begins_s)
    with pytest.raises(NotYet):
        await other.append_placements(shard, 1, *rows)
    await second.append_placements(shard, 1, *rows)
