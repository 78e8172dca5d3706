"""One organisation lies in every peer protocol, and a home node gives it nothing. Lies within rounds: ``placement/lying``."""

import pytest

from tests.unit.node.lying.among_liars import HOLDERS_GET, HOST, LIAR, RUNNING
from tests.unit.node.lying.false_claims import all_lies, appended, claiming, countersigned, with_all_signatures
from tests.unit.secrecy.access.questions import OF_THE_MESH
from tests.unit.secrecy.access.whole_node import OWNER, SPACE
from veil.cluster.chain.records import Right
from veil.cluster.mesh.ports import PeerState
from veil.model.wire.compatibility import ENDORSEMENTS, TASK_POOLS
from veil.model.wire.peers.services import STANDBY_NAMES, StandbyQuestion
from veil.model.wire.peers.status import StatusRecord
from veil.model.wire.placement.rounds import Renew
from veil.node.homes.keeper import LISTEN_S
from veil.node.instances.ended_claims import EndedClaims
from veil.secrecy.access.table import REQUESTS
from veil.secrecy.placement.committee.holders import KnownHolders
from veil.secrecy.placement.gate import holders
from veil.secrecy.placement.gate.claims import ReplicaClaim
from veil.secrecy.placement.gate.holders import HolderGate
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.bindings import is_bound

pytestmark = pytest.mark.looptime

NEW, UPDATING = ENDORSEMENTS.since, TASK_POOLS.since
with_and_without_channel = pytest.mark.parametrize("has_channel", [False, pytest.param(True, marks=pytest.mark.long)])


@pytest.fixture(autouse=True)
def gate_alone(monkeypatch):
    """The liars report a stop before each claim. That would end their claims, and so hide a fault of the gate."""
    monkeypatch.setattr(EndedClaims, "note_stop", lambda record, leaf: None)


async def begin(world, least_version, *, has_channel=False, is_held=True):
    """Returns the claims of the honest host, once the node has listened for long enough as a committee member."""
    world.set_policy(least_version, has_channel=has_channel)
    await world.turn()
    await world.turn(world.local.settings.lease_s)
    held = world.win(world.host) if is_held else []
    await world.hold(world.host, held)
    return held


async def gains(world, claims):
    """Sends each claim, then again with what that brought, and one with all other lies. The liars have the last word."""
    liars = {liar.peer: liar for liar in world.liars}
    for lies, some in ((claiming, claims), (all_lies, claims[:1]), (claiming, claims)):
        for claim in some:
            liar = liars[claim.leaf.peer]
            for protocol, messages in lies(world, liar, with_all_signatures(world, claim)).items():
                for message in messages:
                    await world.send(liar, protocol, message)
        await world.turn()
    await world.use_everything()
    return world.given_to(world.liars)


def of_first_replicas(world):
    return [*countersigned(world, 0), *countersigned(world, 10**9), *appended(world)]


def of_any_replicas(world):
    others = [*appended(world, replica=7), *appended(world, generation=0), *appended(world, generation=9)]
    return [*of_first_replicas(world), *others]


async def test_each_peer_protocol_has_a_lying_case(world):
    lies = all_lies(world, world.liars[0], appended(world)[0])
    assert {protocol for protocol, messages in lies.items() if messages} == REQUESTS.keys() - OF_THE_MESH


@pytest.mark.long(in_ci=True)
@with_and_without_channel
@pytest.mark.parametrize("is_held", [True, False])
async def test_a_made_up_claim_gets_nothing(world, is_held, has_channel):
    held = await begin(world, NEW, has_channel=has_channel, is_held=is_held)
    copied = [ReplicaClaim(false.bound, true.endorsements) for false, true in zip(appended(world), held, strict=False)]
    assert await gains(world, [*of_any_replicas(world), *copied]) == set()
    assert world.given_to([world.host]) == (HOLDERS_GET if is_held else set())


@pytest.mark.long(in_ci=True)
@with_and_without_channel
async def test_a_former_holder_does_not_replace_one_that_answers(world, has_channel):
    former = world.win(world.liars[0])
    await begin(world, NEW, has_channel=has_channel)
    appended_again = [ReplicaClaim(world.append(claim.leaf), claim.endorsements) for claim in former]
    assert await gains(world, appended_again) == set()
    assert world.given_to([world.host]) == HOLDERS_GET


@pytest.mark.long(in_ci=True)
@with_and_without_channel
async def test_a_holder_that_is_taken_off_the_list_gets_nothing_more(world, has_channel):
    await begin(world, NEW, has_channel=has_channel, is_held=False)
    won = world.win(world.liars[0])
    assert await gains(world, won) == HOLDERS_GET
    world.set_list(HOST)
    await world.turn()
    world.forget()
    assert await gains(world, won) == set()


@pytest.mark.long
async def test_a_viewer_outside_the_list_reads_only_logs(world):
    world.set_list(HOST)
    world.world.write(lambda writer: writer.put_rights(SPACE, OWNER, LIAR, int(Right.VIEW)))
    await begin(world, NEW)
    assert await gains(world, of_any_replicas(world)) == {"LOGS"}


@pytest.mark.long
@pytest.mark.parametrize("has_channel", [False, True])
class TestWhileNodesMayBeOlder:
    async def test_a_holder_that_answers_stays(self, world, has_channel):
        await begin(world, UPDATING, has_channel=has_channel)
        assert await gains(world, of_first_replicas(world)) == set()
        assert world.given_to([world.host]) == HOLDERS_GET

    async def test_an_excluded_organisation_gets_nothing(self, world, has_channel):
        world.set_list(HOST)
        await begin(world, UPDATING, has_channel=has_channel, is_held=False)
        claims = of_any_replicas(world)
        world.set_list(HOST)  # now the leaves are older than the list
        assert await gains(world, claims) == set()

    async def test_two_machines_of_one_organisation_are_one_signer(self, world, has_channel):
        await begin(world, UPDATING, has_channel=has_channel, is_held=False)
        assert await gains(world, countersigned(world, 0)) == set()


@pytest.mark.long(in_ci=True)
async def test_the_ledger_shows_a_home_node_that_believes_any_leaf(world, monkeypatch):
    monkeypatch.setattr(HolderGate, "_counts", lambda gate, key, claim: is_bound(gate.local, claim.bound))
    monkeypatch.setattr(HolderGate, "_is_taken", lambda gate, key, claim: False)
    world.set_list(HOST)
    await begin(world, UPDATING)
    assert await gains(world, countersigned(world, 10**9)) == HOLDERS_GET - {"a claim"}


@pytest.mark.long
@pytest.mark.parametrize(
    ("owner", "defence", "spoilt"),
    [
        (holders, "is_endorsed", lambda local, claim: True),
        (Local, "recent_committees", lambda local: [(tuple(local.view.nodes().members), 2)]),
        (KnownHolders, "_has_ground", lambda member, claim: True),
    ],
    ids=["no proof", "any signers", "a member that endorses all"],
)
async def test_the_ledger_shows_each_defence_that_is_missing(world, monkeypatch, owner, defence, spoilt):
    monkeypatch.setattr(owner, defence, spoilt)
    await begin(world, NEW, is_held=False)
    assert await gains(world, appended(world)) == HOLDERS_GET


async def test_as_a_committee_member_it_stands_in_for_a_silent_home_node_only_to_true_holders(world):
    held, liar = await begin(world, NEW), world.liars[0]
    false = with_all_signatures(world, ReplicaClaim(world.append(world.leaf(liar, held[0].leaf.object_id, replica=1))))
    world.world.homes(world.member.peer)

    async def is_answered(machine, claim):
        record = StatusRecord(number=1, report=Renew(claim.bound, RUNNING), endorsements=claim.endorsements)
        await world.send(machine, STANDBY_NAMES, StandbyQuestion(SPACE, (record,)))
        await world.turn(LISTEN_S)
        world.forget()
        await world.send(machine, STANDBY_NAMES, StandbyQuestion(SPACE, (record,)))
        return any(b"veil/standby-answer" in passage.payload for passage in world.world.network.passed)

    world.world.network.set_state(world.member.peer, PeerState.ALIVE)
    assert not await is_answered(world.host, held[0])
    world.world.network.set_state(world.member.peer, PeerState.DEAD)
    assert await is_answered(world.host, held[0])
    assert not await is_answered(liar, held[0])
    assert not await is_answered(liar, false)
