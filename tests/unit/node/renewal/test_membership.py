"""In a founded cluster the keys follow the organisations, from the first epoch on, and never belong to one."""

import pytest
from msgspec.structs import asdict, replace

from tests.unit.node.renewal.cluster import BLANK, peers
from tests.unit.node.renewal.founded import FoundedCluster
from tests.unit.secrecy.ceremony.joint.toy import wrong_in
from veil.base.types import Epoch
from veil.model.wire.codec import digest, encode
from veil.model.wire.dealers import TwinKeyEpoch
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.peers.consents import OperatorConsent
from veil.model.wire.peers.key_renewal import RenewalStatus
from veil.node.renewal.renewer import HURRIED_STEPS_MAX, HURRY_FOR_S, IDLE_S, PATIENCE_S, SYNC_S

pytestmark = pytest.mark.looptime


def seats_of(epoch: KeyEpoch) -> tuple[int, str]:
    return epoch.threshold, "".join(name for name in "abcdefgh" if peers(name)[0] in epoch.committee)


@pytest.mark.long(in_ci=True)
async def test_the_first_keys_come_as_soon_as_the_last_founder(founded: FoundedCluster) -> None:
    a, _ = await founded.admit("ab")
    await founded.join("g", "a")
    founded.record("h", 1, witness=True)
    await founded.run(2 * PATIENCE_S, step_s=PATIENCE_S)
    assert a.shows("RenewalWaits", "wait for 3 organisations", "--founders 2")
    (c,) = await founded.admit("c")
    await c.stop()
    await founded.run(PATIENCE_S, step_s=PATIENCE_S)
    await founded.run(SYNC_S, step_s=SYNC_S)
    assert a.shows("RenewalWaits", "the first keys (2 of 3): node-c does not answer")
    await c.start()
    await founded.run(IDLE_S, step_s=SYNC_S)
    epoch = founded.epochs[1]
    assert (type(epoch), seats_of(epoch), epoch.parameters) == (TwinKeyEpoch, (2, "abc"), "flooded")
    await c.stop()
    await founded.join("f", "b")
    await founded.run(SYNC_S, step_s=SYNC_S)
    assert {node.consents.accepted()[Epoch(1)].digest for node in founded.dealers} == {digest(epoch)}


@pytest.mark.long(in_ci=True)
async def test_a_node_hurries_only_just_after_a_step_towards_the_first_keys(founded: FoundedCluster) -> None:
    a, _ = await founded.admit("ab")
    await a.renewer.sync()
    assert a.renewer.is_hurried
    await founded.run(HURRY_FOR_S + 1, step_s=1)
    assert not a.renewer.is_hurried, "the last founder may take days"
    await founded.admit("c")
    await a.renewer.sync()
    assert a.renewer.is_hurried
    await founded.renewed()
    await founded.admit("d")
    await a.renewer.sync()
    assert not a.renewer.is_hurried


@pytest.mark.long(in_ci=True)
async def test_a_seat_that_keeps_changing_its_answer_hurries_no_node_for_ever(founded: FoundedCluster) -> None:
    a, _, c = await founded.admit("abc")
    hurried = []
    for step in range(HURRIED_STEPS_MAX + 1):
        c.renewer._status = RenewalStatus(state="off" if step % 2 else "stopped")
        await a.renewer.sync()
        hurried.append(a.renewer.is_hurried)
    assert hurried == [True] * HURRIED_STEPS_MAX + [False]


@pytest.mark.long
async def test_the_committee_grows_and_shrinks_with_the_organisations(founded: FoundedCluster) -> None:
    a, b = await founded.admit("ab")
    await founded.run(10)
    for node in (a, b):
        node.consents.follow_members("small", 2)
    assert seats_of(await founded.renewed()) == (2, "ab")
    for names, seats in (("c", (2, "abc")), ("d", (3, "abcd")), ("ef", (3, "abcde"))):
        await founded.admit(names)
        assert seats_of(await founded.renewed()) == seats
    assert peers("f")[0] in founded.votes["publish", digest(founded.epochs[4])], "a seat without a share votes too"
    for names, seats in (("bc", (3, "adef")), ("d", (2, "aef")), ("e", (2, "af"))):
        for name in names:
            await founded.expel(name)
        assert seats_of(await founded.renewed()) == seats
    await founded.expel("f")
    await founded.until(lambda: a.shows("RenewalStopped", "one organisation is left"))


@pytest.mark.parametrize("claims_dealers", [False, True])
async def test_no_consent_makes_a_node_accept_one_dealers_key(founded: FoundedCluster, claims_dealers: bool) -> None:
    epoch = replace(BLANK, committee=peers("abc"), threshold=2)
    if claims_dealers:
        epoch = TwinKeyEpoch(**asdict(epoch), dealers=peers("abc"), signatures=(bytes(64),) * 3)
    await founded.publish(epoch)
    for node in await founded.admit("abc"):
        await node.mesh.put(encode(epoch))
        node.consents.put_consent(Epoch(1), OperatorConsent(digest=digest(epoch), alone=False))
        node.consents.withdraw_standing()
    await founded.run(20)
    assert not any(node.consents.accepted() for node in founded.dealers)
    assert "veil key retire 1" in founded.nodes["c"].gate.next_step(founded.projection.epochs()[0])


@pytest.mark.long
async def test_a_joiner_refuses_a_key_that_the_founder_made_with_organisations_that_are_gone(founded: FoundedCluster) -> None:
    a, *_ = await founded.admit("abc")
    await founded.until(a.consents.accepted)
    for name in "bc":
        await founded.expel(name)
    (d,) = await founded.admit("d")
    await founded.run(30)
    assert not d.consents.accepted()


@pytest.mark.long
async def test_keys_with_votes_outlast_a_join_and_prepared_ones_end_with_a_member(founded: FoundedCluster) -> None:
    await founded.admit("abc")
    founded.counts_votes = False
    await founded.until(lambda: founded.votes)
    await founded.admit("d")
    founded.counts_votes = True
    assert seats_of(await founded.renewed()) == (2, "abc")
    await founded.until(founded.projection.next_epoch)
    await founded.expel("b")
    epoch = await founded.renewed()
    assert (epoch.epoch, seats_of(epoch)) == (3, (2, "acd"))


@pytest.mark.long
@pytest.mark.parametrize("deed", ["head", "open", "cheats"])
async def test_the_others_go_on_without_an_expelled_dealer(founded: FoundedCluster, deed: str) -> None:
    a, _, c, *_ = await founded.admit("abcde")
    c.stops_at = lambda step: step.kind == deed
    if deed == "cheats":
        c.twist, c.confesses = wrong_in(None, "part"), False
    await founded.until(lambda: c.shows("RenewalUnderWay", "killed") or a.shows("RenewalStopped", "node-c cheated"))
    await founded.expel("c")
    assert seats_of(await founded.renewed()) == (3, "abde")


@pytest.mark.long
async def test_expelling_honest_dealers_gives_a_cheat_no_chance(founded: FoundedCluster) -> None:
    a, b, c, d, *_ = await founded.admit("abcdef")
    a.twist, a.confesses = wrong_in(None, "part"), False
    await founded.until(lambda: b.shows("RenewalStopped", "node-a cheated") and c.shows("RenewalStopped"))
    await founded.expel("c")
    await founded.run(20)
    assert b.shows("RenewalStopped", "node-a cheated")
    await founded.expel("b")
    await founded.run(20)
    assert d.shows("RenewalStopped", "another chance")
    assert not d.starts
