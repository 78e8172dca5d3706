"""All readers of the chain agree on when a weaker limit takes effect, and operators hear of it before."""

from collections.abc import AsyncIterator

import pytest

from tests.doubles.chain.registry import FAKE_PARTS
from tests.unit.cluster.chain.events.projected import caught_up, content, following
from tests.unit.node.world import World
from veil.base.types import Digest, Epoch
from veil.cluster.chain.records import ASK_FREELY
from veil.model.store.projection import Projection
from veil.model.wire.policy import DAY_S, NEW_CLUSTER, NOTICE_S, ClusterPolicy, changed, read_policy, write_policy
from veil.model.wire.signers import TrustedSigner
from veil.node.conditions.checks import check_limits_kept


@pytest.fixture
async def world() -> AsyncIterator[World]:
    world = World()
    await world.chain.set_policy(write_policy(NEW_CLUSTER))
    await world.chain.publish_epoch(Epoch(1), Digest(b"1" * 32), FAKE_PARTS)
    async with following(world.chain, world.projection):
        yield world


async def after(world: World, wait_s: int = 0, **changes: object) -> ClusterPolicy:
    """Returns the policy in force ``wait_s`` after the registry's was changed."""
    if changes:
        await world.chain.set_policy(write_policy(changed(read_policy(await world.chain.get_policy()), changes)))
    world.ledger.advance(wait_s)
    world.ledger.mine()
    await caught_up(world.chain, world.projection)
    return world.view.policy()


async def test_what_is_stricter_or_no_limit_applies_at_once_beside_what_waits(world: World) -> None:
    found = await after(world, min_candidates=2, replicas_per_hour=4, finality="safe")
    assert (found.min_candidates, found.replicas_per_hour, found.finality) == (8, 4, "safe")
    assert world.projection.announced_policy() == await world.chain.get_policy()
    well, reason, message = check_limits_kept(world.projection)
    assert (well, reason) == (False, "WeakeningAnnounced")
    assert message.startswith("from 1970-01-04T")
    assert message.endswith("the policy has minCandidates 2")
    await after(world, NOTICE_S)
    assert world.projection.policy() == await world.chain.get_policy()
    assert check_limits_kept(world.projection).reason == "NoneAnnounced"


async def test_only_a_policy_that_is_weaker_still_begins_the_notice_again(world: World) -> None:
    await after(world, 2 * DAY_S, min_candidates=6)
    assert (await after(world, DAY_S, transcript_retention_s=2 * DAY_S)).min_candidates == 6
    await after(world, 2 * DAY_S, min_candidates=5)
    assert (await after(world, 2 * DAY_S, min_candidates=1)).min_candidates == 6
    assert (await after(world, DAY_S)).min_candidates == 1


@pytest.mark.parametrize("change", [{"sealed_by_default": False}, {"least_version": (0, 8, 0)}])
async def test_sealing_ends_after_the_notice_and_begins_at_once(world: World, change: dict[str, object]) -> None:
    assert (await after(world, 0, **change)).sealed_by_default
    assert check_limits_kept(world.projection).message.endswith("sealedByDefault off")
    assert not (await after(world, NOTICE_S)).sealed_by_default
    assert (await after(world, sealed_by_default=True, least_version=NEW_CLUSTER.least_version)).sealed_by_default


async def test_setting_it_back_withdraws_it(world: World) -> None:
    await world.chain.grant_role(ASK_FREELY, world.chain.operator)
    await after(world, min_candidates=1)
    assert world.chain.operator in check_limits_kept(world.projection).message
    await world.chain.revoke_role(ASK_FREELY, world.chain.operator)
    await after(world, min_candidates=8)
    assert check_limits_kept(world.projection).is_ok
    assert await after(world, NOTICE_S) == NEW_CLUSTER


@pytest.mark.parametrize("first_step", [{"notice_s": 0}, {"least_version": (0, 7, 0)}])
async def test_the_notice_cannot_be_switched_off_first(world: World, first_step: dict[str, object]) -> None:
    await after(world, 0, **first_step)
    assert (await after(world, min_candidates=1)).min_candidates == 8
    await after(world, NOTICE_S)
    assert (await after(world, replicas_per_hour=0)).replicas_per_hour == 0
    assert check_limits_kept(world.projection).reason == "NoNotice"


async def test_the_default_of_decisions_is_weaker_than_any_figure(world: World) -> None:
    """With pads it is no limit."""
    await after(world, NOTICE_S, decisions_per_candidate=1000)
    assert (await after(world, decisions_per_candidate=512)).decisions_per_candidate == 1000


async def test_a_dropped_signer_ends_at_once_while_another_stays(world: World) -> None:
    kept, leaked, new = (TrustedSigner(name=name, key=name) for name in "abc")
    assert (await after(world, signers=(kept, leaked))).signers == (kept, leaked)
    assert (await after(world, signers=(kept, new))).signers == (kept,)


async def test_nothing_waits_before_the_first_epoch() -> None:
    world = World()
    await world.chain.set_policy(write_policy(NEW_CLUSTER))
    async with following(world.chain, world.projection):
        assert (await after(world, min_candidates=1)).min_candidates == 1


async def test_a_reader_that_comes_later_and_one_that_saw_a_reorg_agree(world: World) -> None:
    await after(world, min_candidates=2)
    await after(world, NOTICE_S, finality="safe")
    world.ledger.reorg(1)
    await after(world, replicas_per_hour=100)
    late = Projection(None, world.chain.cluster)
    async with following(world.chain, late):
        await caught_up(world.chain, late)
    assert content(late) == content(world.projection)
    assert (world.view.policy().min_candidates, world.view.policy().replicas_per_hour) == (2, 8)
