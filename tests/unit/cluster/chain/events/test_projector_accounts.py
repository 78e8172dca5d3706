"""Accounts in the projection: which organisation one counts for, and whether it agreed to own a namespace."""

from collections.abc import AsyncIterator
from contextlib import closing
from dataclasses import replace

import pytest

from tests.doubles.chain.registry import FakeChain
from tests.unit.cluster.chain.events.projected import NAMESPACE, WORKLOAD, caught_up, following, identity, node_info, register
from veil.base.types import Generation, PeerId
from veil.cluster.chain.records import ASK_FREELY, Right, role_address, role_id
from veil.model.store.projection import Projection
from veil.model.wire.nodes import prove_possession
from veil.model.wire.objects import object_id
from veil.model.wire.policy import NEW_CLUSTER, write_policy
from veil.node.view import NodeView
from veil.secrecy.access.access import Access
from veil.secrecy.placement.ports import Asker

SPACE, WEB = object_id("team", ""), object_id("team", "web")
HALF = SPACE[:16]


@pytest.fixture
async def projection(chains: list[FakeChain]) -> AsyncIterator[Projection]:
    with closing(Projection(None, chains[0].cluster)) as found:
        async with following(chains[0], found):
            yield found


async def handed_on(giver: FakeChain, taker: FakeChain) -> PeerId:
    peer = await register(giver, 0)
    for chain in (giver, taker):
        await chain.set_operator(peer, taker.operator, prove_possession(identity(0), chain.cluster, taker.operator))
    return peer


async def test_a_node_that_was_handed_on_counts_for_its_organisation_until_a_reorg(
    chains: list[FakeChain], projection: Projection
) -> None:
    admin, taker, _ = chains
    await handed_on(admin, taker)
    await caught_up(admin, projection)
    assert [(row.operator, row.organisation) for row in projection.nodes()] == [(taker.operator, admin.operator)]
    assert projection.past(projection.cursor().block).organisation_of(taker.operator) == admin.operator
    assert projection.past(projection.cursor().block - 1).organisation_of(taker.operator) == taker.operator
    admin.ledger.reorg(1)
    await caught_up(admin, projection)
    assert projection.organisation_of(taker.operator) == taker.operator


async def test_an_organisation_gives_no_rights_and_counts_once_all_members_count_it(
    chains: list[FakeChain], projection: Projection
) -> None:
    admin, taker, _ = chains
    view = NodeView(projection, lambda: None)
    await admin.apply_object(NAMESPACE, SPACE, Generation(0), b"space")
    peer = await handed_on(admin, taker)
    await taker.publish_node_info(peer, node_info(taker, 0, name="node-0"))
    await caught_up(admin, projection)
    assert view.asker(WEB).organisations == frozenset()
    await admin.set_policy(write_policy(NEW_CLUSTER))
    await caught_up(admin, projection)
    assert view.asker(WEB).organisations == {admin.operator}
    assert not view.access.is_own(peer, HALF)
    assert not view.access.may_view(taker.operator, HALF)


@pytest.mark.parametrize("agrees_by", ["home nodes", "a right"])
async def test_a_namespace_that_was_pushed_onto_an_account_gets_none_of_its_privileges(
    chains: list[FakeChain], projection: Projection, agrees_by: str
) -> None:
    """Released registries do not ask the new owner. Its nodes would give the workloads in it their host paths."""
    victim, stranger, _ = chains
    victim.ledger.asks_consent = False
    view, peer = NodeView(projection, lambda: None), await register(victim, 0, name="node-0")
    await victim.grant_role(ASK_FREELY, victim.operator)
    await stranger.apply_object(NAMESPACE, SPACE, Generation(0), b"space")
    await stranger.set_home_peers(HALF, [peer])
    await stranger.set_namespace_owner(HALF, victim.operator)
    await caught_up(victim, projection)
    assert (view.access.is_own(peer, HALF), view.asker(WEB)) == (False, Asker())
    await (
        victim.set_home_peers(HALF, [peer])
        if agrees_by == "home nodes"
        else victim.set_access(HALF, stranger.operator, Right.VIEW)
    )
    await caught_up(victim, projection)
    assert (view.access.is_own(peer, HALF), view.asker(WEB).free) == (True, True)


async def test_a_channel_s_workload_is_not_an_account_s_because_its_namespace_was_pushed(
    chains: list[FakeChain], projection: Projection
) -> None:
    """A node that runs only the workloads of certain accounts goes by this owner."""
    victim, stranger, _ = chains
    victim.ledger.asks_consent = False
    await stranger.apply_object(NAMESPACE, SPACE, Generation(0), b"space")
    await caught_up(victim, projection)
    projection.put_ahead([replace(projection.objects(NAMESPACE)[0], kind=WORKLOAD, object_id=WEB)])
    await stranger.set_namespace_owner(HALF, victim.operator)
    await caught_up(victim, projection)
    assert [row.owner for row in projection.objects(WORKLOAD)] == [""]
    await victim.set_home_peers(HALF, [await register(victim, 0)])
    await caught_up(victim, projection)
    assert [row.owner for row in projection.objects(WORKLOAD)] == [victim.operator]


@pytest.mark.parametrize("as_role", [False, True])
async def test_a_namespace_that_an_account_accepted_is_its_own_at_once(
    chains: list[FakeChain], projection: Projection, as_role: bool
) -> None:
    heir, owner, _ = chains
    peer = await register(heir, 0, name="node-0")
    await heir.grant_role("TEAM", heir.operator)
    await owner.apply_object(NAMESPACE, SPACE, Generation(0), b"space")
    for chain in (owner, heir):
        assert not Access(projection).is_own(peer, HALF)
        await (
            chain.set_namespace_owner_role(HALF, role_id("TEAM")) if as_role else chain.set_namespace_owner(HALF, heir.operator)
        )
        await caught_up(heir, projection)
    assert Access(projection).is_own(peer, HALF)


async def test_readers_know_a_role_s_address_once_the_registry_does(chains: list[FakeChain], projection: Projection) -> None:
    """Released registries accept the address without its role, and learn the role from any namespace that is given to it."""
    admin, holder, _ = chains
    admin.ledger.asks_consent = False
    access, team, second = Access(projection), role_id("TEAM"), object_id("second", "")
    await admin.grant_role("TEAM", holder.operator)
    for space in (SPACE, second):
        await admin.apply_object(NAMESPACE, space, Generation(0), b"space")
    await admin.set_namespace_owner(HALF, role_address(team))
    await caught_up(admin, projection)
    assert (await admin.rights_of(HALF, holder.operator), access.may_view(holder.operator, HALF)) == (Right.NONE, False)
    await admin.set_namespace_owner_role(second[:16], team)
    await caught_up(admin, projection)
    assert (await admin.rights_of(HALF, holder.operator), access.may_view(holder.operator, HALF)) == (Right.ALL, True)
