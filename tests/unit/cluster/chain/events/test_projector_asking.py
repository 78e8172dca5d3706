"""Whose workload a round is for, and who may ask any node alone: as the registry's events say."""

from tests.doubles.chain.registry import FakeChain
from tests.unit.cluster.chain.events.projected import NAMESPACE, caught_up, following
from veil.base.types import Generation
from veil.cluster.chain.records import ASK_FREELY, role_id
from veil.model.store.projection import Projection
from veil.model.wire.objects import object_id
from veil.model.wire.policy import ClusterPolicy, write_policy
from veil.node.view import NodeView
from veil.secrecy.placement.ports import Asker


async def test_the_registry_says_who_asks_and_who_may_ask_freely(chains: list[FakeChain]) -> None:
    admin, owner, other = chains
    half, workload = object_id("team", "")[:16], object_id("team", "web")
    owners = frozenset({owner.operator})
    projection = Projection(None, admin.cluster)
    view = NodeView(projection, lambda: None)
    async with following(admin, projection):
        assert view.asker(workload) == Asker()
        await owner.apply_object(NAMESPACE, object_id("team", ""), Generation(0), b"space")
        await caught_up(admin, projection)
        assert view.asker(workload) == Asker(owners, in_lists=owners)
        await admin.grant_role(ASK_FREELY, owner.operator)
        await caught_up(admin, projection)
        assert view.asker(workload) == Asker(owners, free=True, in_lists=owners)
        await admin.revoke_role(ASK_FREELY, owner.operator)
        await admin.grant_role("TEAM", other.operator)
        await owner.set_namespace_owner_role(half, role_id("TEAM"))
        await other.set_namespace_owner_role(half, role_id("TEAM"))
        await caught_up(admin, projection)
        found = view.asker(workload)
        assert other.operator in found.accounts, "who holds the role that owns the namespace"
        assert owner.operator not in found.accounts
        assert not found.free


async def test_the_policy_says_how_many_are_asked_and_how_often(chains: list[FakeChain]) -> None:
    admin = chains[0]
    projection = Projection(None, admin.cluster)
    view = NodeView(projection, lambda: None)
    async with following(admin, projection):
        assert (view.policy().min_candidates, view.policy().replicas_per_hour) == (8, 8)
        await admin.set_policy(write_policy(ClusterPolicy(min_candidates=3, replicas_per_hour=0)))
        await caught_up(admin, projection)
        assert (view.policy().min_candidates, view.policy().replicas_per_hour, view.policy().finality) == (3, 0, "")
        assert (view.policy().least_version, view.reads_policy()) == ((0, 0, 0), True)
        await admin.set_policy(write_policy(ClusterPolicy(least_version=(0, 3, 0))))
        await caught_up(admin, projection)
        assert (view.policy().least_version, view.reads_policy()) == ((0, 3, 0), True)
        await admin.set_policy(write_policy(ClusterPolicy(least_version=(99, 0, 0))))
        await caught_up(admin, projection)
        assert not view.reads_policy(), "this node is too old: it reads no policy, and places nothing"
    projection.close()
