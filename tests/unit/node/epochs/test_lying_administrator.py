"""The administrator lies, and gains nothing: no secret for an epoch of its own, and no weaker limit without a notice."""

from dataclasses import dataclass

import pytest

from tests.doubles.chain.registry import FAKE_PARTS
from tests.unit.cluster.chain.events.projected import NAMESPACE, caught_up, following
from tests.unit.node.epochs.keeping import FakeChild, Keeping
from tests.unit.node.epochs.published import MATERIAL, others, published, sealed_to
from tests.unit.node.world import HELLO, World
from veil.base.identity import Identity
from veil.base.types import Digest, Epoch, Generation, PeerId
from veil.model.store.rows import EpochRow
from veil.model.wire.codec import canonical, digest, encode
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.objects import object_id
from veil.model.wire.policy import DAY_S, NEW_CLUSTER, changed, signers_in, write_policy
from veil.model.wire.signers import TrustedSigner
from veil.node.epochs.facts import sealing_keys
from veil.secrecy.ceremony.publication import publication
from veil.secrecy.fhe.keys.ceremony import CeremonyResult

pytestmark = pytest.mark.looptime


@dataclass(frozen=True)
class Gains:
    """Holds what the liar got of a node for its epoch 2."""

    sealed_for: tuple[PeerId, ...] = ()
    """The committee that gets shares of content keys, and demands under its key."""
    given_to_placement: bool = False
    """True if the node encrypts telemetry for it."""
    share_opened: bool = False
    children: int = 0


async def lie(keeping: Keeping, epoch: KeyEpoch, blobs: dict[Digest, bytes], *, activate: bool) -> Gains:
    """Publishes epoch 2 in a cluster whose node works with epoch 1 outside the committee."""
    world, keeper = keeping.world, keeping.keeper
    for content in (*blobs.values(), encode(epoch)):
        await world.far.put(content)
    world.write(lambda writer: writer.put_epoch(EpochRow(epoch=Epoch(2), digest=digest(epoch), active=True)))
    if activate:
        honest = world.projection.epochs()[0]
        world.write(lambda writer: writer.put_epoch(EpochRow(epoch=honest.epoch, digest=honest.digest, active=False)))
    for _ in range(3):
        await keeper.sync()
    keys = [one for parts in (keeper.parts, keeper.next_parts, keeper.last_parts) if (one := sealing_keys(parts))]
    return Gains(
        sealed_for=next((one.committee for one in keys if one.epoch == 2), ()),
        given_to_placement=any(parts is not None and parts.key_epoch.epoch == 2 for parts in keeping.heard),
        share_opened=2 in keeping.journal.shares.epochs(),
        children=len(FakeChild.started),
    )


@pytest.fixture
async def working(keeping: Keeping) -> Keeping:
    await keeping.publish(*others())
    await keeping.keeper.sync()
    assert keeping.keeper.parts is not None
    return keeping


@pytest.mark.parametrize("activate", [False, True], ids=["only prepared", "active"])
@pytest.mark.parametrize("names_victim", [False, True], ids=["strangers", "the node and a stranger"])
async def test_an_epoch_of_its_own_gets_nothing(working: Keeping, activate: bool, names_victim: bool) -> None:
    committee = (working.world.identity.peer_id, Identity.generate().peer_id) if names_victim else others()
    epoch, blobs = published(*committee, number=2)
    assert await lie(working, epoch, blobs, activate=activate) == Gains()
    shown = working.keeper.refusal if activate else working.keeper.prepared
    assert shown is not None
    assert (shown.is_ok, shown.reason) == (False, "EpochNotAccepted")
    assert f"veil key consent {digest(epoch).hex()}" in shown.message
    assert (working.keeper.parts is None) == activate, "it can stop placement, and only by retiring the honest epoch"


async def test_the_pinned_public_key_with_another_committee_gets_nothing(working: Keeping) -> None:
    (pinned := working.directory / "public.key").write_bytes(MATERIAL.public_key)
    working.keeper = working.made(pinned)
    strangers = others()
    first, blobs = publication(CeremonyResult(MATERIAL, sealed_to(*strangers)), strangers)
    epoch = KeyEpoch(**{name: getattr(first, name) for name in first.__struct_fields__} | {"epoch": 2})
    assert await lie(working, epoch, blobs, activate=True) == Gains()


async def test_a_restart_changes_nothing(working: Keeping) -> None:
    epoch, blobs = published(*others(), number=2)
    await lie(working, epoch, blobs, activate=True)
    working.lose_journal()
    assert await lie(working, epoch, blobs, activate=True) == Gains()


# limits

OURS, THEIRS = TrustedSigner(name="ours", key="a"), TrustedSigner(name="theirs", key="b")
STRICT = changed(NEW_CLUSTER, {"signers": (OURS,), "decisions_per_candidate": 400})
WEAKER = {
    "fewer candidates": write_policy(changed(STRICT, {"min_candidates": 1})),
    "more questions": write_policy(changed(STRICT, {"replicas_per_hour": 9})),
    "any number of questions": write_policy(changed(STRICT, {"replicas_per_hour": 0})),
    "more decisions": write_policy(changed(STRICT, {"decisions_per_candidate": 1_000_000})),
    "the rules of an older version": write_policy(changed(STRICT, {"least_version": (0, 6, 0)})),
    "finer scores": write_policy(changed(STRICT, {"profile": "precise"})),
    "no signer": write_policy(changed(STRICT, {"signers": ()})),
    "one more signer": write_policy(changed(STRICT, {"signers": (OURS, THEIRS)})),
    "another signer": write_policy(changed(STRICT, {"signers": (THEIRS,)})),
    "no policy": b"",
    "bytes that are no policy": b"\x80",
    "a policy that no node may read": canonical(["veil/cluster-policy.8", {"!later": 1}]),
}


def limits(world: World) -> tuple[object, ...]:
    policy = world.view.policy()
    of_policy = policy.min_candidates, policy.replicas_per_hour, policy.decisions_per_candidate, policy.least_version
    of_policy += (policy.profile,)
    return *of_policy, signers_in(world.projection.policy()), world.view.asker(HELLO).free, world.view.decision_limit(HELLO)


@pytest.mark.parametrize("what", [*WEAKER, "ASK_FREELY", "the namespace's limit", "everybody's limit"])
async def test_a_weaker_limit_waits_three_days(what: str) -> None:
    world = World()
    admin = world.chain
    async with following(admin, world.projection):
        await admin.set_policy(write_policy(STRICT))
        await admin.set_decision_limit(bytes(16), 50)
        await admin.apply_object(NAMESPACE, object_id("default", ""), Generation(0), b"space")
        await admin.publish_epoch(Epoch(1), Digest(b"1" * 32), FAKE_PARTS)
        await caught_up(admin, world.projection)
        before = limits(world)
        if what in WEAKER:
            await admin.set_policy(WEAKER[what])
        elif what == "ASK_FREELY":
            await admin.grant_role(what, admin.operator)
        else:
            await admin.set_decision_limit(*((HELLO[:16], 51) if what == "the namespace's limit" else (bytes(16), 0)))
        for wait_s, is_kept in ((0, True), (3 * DAY_S - 10, True), (10, False)):
            world.ledger.advance(wait_s)
            world.ledger.mine()
            await caught_up(admin, world.projection)
            assert (limits(world) == before) == is_kept, wait_s
