"""Claims that must not be believed. Each test has a broken twin: the same lie, with the one defence taken away, succeeds."""

import math

import pytest

from veil.base.identity import Identity
from veil.base.types import ClusterId
from veil.cluster.mesh.messages import Statement, SwimFrame
from veil.cluster.mesh.ports import PeerState
from veil.cluster.mesh.swim import roster
from veil.cluster.mesh.swim.statements import KeySignatory, Signatory
from veil.model.wire.codec import encode
from veil.model.wire.signed import Signed


@pytest.fixture
def network(simulate):
    network = simulate(5, settled=True)
    network.run(5)
    return network


def incarnation_of(network, subject) -> int:
    return next(m.incarnation for m in network.swims[network.peers[0]].members() if m.peer == subject)


def tell(network, signed: Signed) -> None:
    """The liar (member 4) hands ``signed`` to member 0; what that one sends arrives when the network runs on."""
    receiver = network.peers[0]
    frame = SwimFrame(kind="gossip", claims=(signed,))
    network.carry_out(receiver, network.swims[receiver].receive(network.peers[4], frame, network.now_s))


def unmet(network):
    """Returns member 1, to which member 0 has no connection: it has to go by what others say."""
    network.swims[network.peers[0]].roster.get(network.peers[1]).link = "none"
    return network.peers[1]


def call_dead(network, victim, accusers) -> None:
    for accuser in accusers:
        tell(network, signed_by(network, accuser, kind="dead", peer=victim, incarnation=incarnation_of(network, victim)))


def signed_by(network, liar: Signatory, **claim: object) -> Signed:
    return liar.sign(Statement(**claim))  # type: ignore[arg-type]


@pytest.mark.parametrize("defended", [True, False])
def test_an_alive_claim_with_anothers_signature_is_refused(network, monkeypatch, defended):
    victim = network.peers[1]
    incarnation = incarnation_of(network, victim) + 5
    claim = Statement(kind="alive", peer=victim, incarnation=incarnation, metadata=b"lie")
    forged = Signed(signer=victim, body=encode(claim), signature=network.signatories[4].sign(claim).signature)
    if not defended:
        monkeypatch.setattr(KeySignatory, "check", lambda self, signed: None)
    tell(network, forged)
    assert (incarnation_of(network, victim) != incarnation) is defended
    assert (network.swims[network.peers[0]].roster.refused == 1) is defended


@pytest.mark.parametrize("defended", [True, False])
def test_an_incarnation_far_ahead_of_the_clock_is_refused(network, monkeypatch, defended):
    liar = network.signatories[4]
    far = 2**62
    if not defended:
        monkeypatch.setattr(roster, "INCARNATION_AHEAD_MAX_S", math.inf)
    tell(network, signed_by(network, liar, kind="alive", peer=liar.peer_id, incarnation=far))
    assert (incarnation_of(network, liar.peer_id) != far) is defended


@pytest.mark.parametrize("defended", [True, False])
def test_one_liar_cannot_kill(network, monkeypatch, defended):
    victim = unmet(network)
    if not defended:
        monkeypatch.setattr(roster, "DEATH_ACCUSERS_MAX", 1)
    lie = signed_by(network, network.signatories[4], kind="dead", peer=victim, incarnation=incarnation_of(network, victim))
    tell(network, lie)
    assert (network.seen(network.peers[0], victim) is not PeerState.DEAD) is defended


def test_the_accused_refutes_and_stays(network):
    victim = network.peers[1]
    before = incarnation_of(network, victim)
    tell(network, signed_by(network, network.signatories[4], kind="suspect", peer=victim, incarnation=before))
    assert network.seen(network.peers[0], victim) is PeerState.SUSPECT
    network.run(3)
    assert network.states(victim) == {PeerState.ALIVE}
    assert incarnation_of(network, victim) > before
    assert network.deaths() == []


@pytest.mark.parametrize("offset", [-1, 1, 1000])
def test_an_accusation_of_another_incarnation_than_the_present_is_refused(network, offset):
    victim = network.peers[1]
    incarnation = incarnation_of(network, victim) + offset
    for liar in network.signatories[2:]:
        tell(network, signed_by(network, liar, kind="dead", peer=victim, incarnation=incarnation))
    assert network.seen(network.peers[0], victim) is PeerState.ALIVE


def test_the_votes_of_one_accuser_count_once(network):
    victim = network.peers[1]
    for _ in range(5):
        lie = signed_by(network, network.signatories[4], kind="dead", peer=victim, incarnation=incarnation_of(network, victim))
        tell(network, lie)
    assert network.seen(network.peers[0], victim) is not PeerState.DEAD


def test_k_accusers_are_a_death(network):
    victim = unmet(network)
    call_dead(network, victim, network.signatories[2:5])
    assert network.seen(network.peers[0], victim) is PeerState.DEAD


@pytest.mark.parametrize(("organisations", "dead"), [("abccc", False), ("aaccc", False), ("abacc", True), ("abbcc", True)])
def test_without_a_connection_it_takes_several_organisations_or_the_own(network, organisations, dead):
    network.organise(organisations)
    victim = unmet(network)
    call_dead(network, victim, network.signatories[2:5])
    assert (network.seen(network.peers[0], victim) is PeerState.DEAD) is dead


def test_one_organisation_cannot_crowd_out_the_accusers_of_others(simulate):
    network = simulate(roster.ACCUSERS_MAX + 4, settled=True)
    network.organise("abb" + "c" * (roster.ACCUSERS_MAX + 1))
    victim = unmet(network)
    call_dead(network, victim, network.signatories[3:])
    assert network.seen(network.peers[0], victim) is PeerState.SUSPECT
    call_dead(network, victim, network.signatories[2:3])
    assert network.seen(network.peers[0], victim) is PeerState.DEAD


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("defended", [True, False])
@pytest.mark.parametrize("organisations", ["abccc", "abcde", "aaaaa"])
def test_a_member_that_reaches_the_accused_never_holds_it_dead(network, monkeypatch, organisations, defended):
    network.organise(organisations)
    if not defended:
        monkeypatch.setattr(roster.Roster, "is_dead", lambda self, entry: len(entry.deaths) >= self.accusers_for_death)
    for _ in range(20):
        call_dead(network, network.peers[1], network.signatories[2:5])
        network.run(0.3)
    assert (network.deaths() == []) is defended


def test_a_member_that_was_lied_to_early_sees_the_death_by_its_own_ping(network):
    victim = network.peers[1]
    network.down.add(victim)
    call_dead(network, victim, network.signatories[2:5])
    assert network.seen(network.peers[0], victim) is PeerState.SUSPECT
    network.run(network.preset.probe_timeout_s + 0.01)
    assert network.seen(network.peers[0], victim) is PeerState.DEAD


@pytest.mark.long
@pytest.mark.parametrize("killed", [True, False])
@pytest.mark.parametrize("organisations", ["aaaaaaaaaaaa", "aaaaaaaaaabc", "abcdefghijkl", "aaaaaaaaaaab"])
def test_a_real_death_is_seen_as_fast_as_by_counting_nodes(simulate, monkeypatch, organisations, killed):
    def seconds() -> float:
        network = simulate(len(organisations), settled=True)
        network.organise(organisations)
        network.run(len(organisations))
        victim, since_s = network.peers[-1], network.now_s
        (network.kill if killed else network.down.add)(victim)
        assert network.run(20, lambda: network.states(victim) == {PeerState.DEAD})
        return network.now_s - since_s

    took_s = seconds()
    monkeypatch.setattr(roster.Roster, "is_dead", lambda self, entry: len(entry.deaths) >= self.accusers_for_death)
    assert took_s <= seconds() + 0.01


def test_a_replayed_alive_claim_does_not_raise_the_dead(network):
    victim = network.peers[1]
    old = network.swims[network.peers[0]].roster.get(victim).own
    test_k_accusers_are_a_death(network)
    tell(network, old)
    assert network.seen(network.peers[0], victim) is PeerState.DEAD


def test_nobody_leaves_for_another(network):
    victim = network.peers[1]
    lie = signed_by(network, network.signatories[4], kind="left", peer=victim, incarnation=incarnation_of(network, victim))
    tell(network, lie)
    assert network.seen(network.peers[0], victim) is PeerState.ALIVE


def test_strangers_accuse_nobody(network):
    victim = network.peers[1]
    stranger = KeySignatory(Identity.generate(), ClusterId(b"c" * 32))
    tell(network, signed_by(network, stranger, kind="suspect", peer=victim, incarnation=incarnation_of(network, victim)))
    assert network.seen(network.peers[0], victim) is PeerState.ALIVE


def test_a_claim_signed_for_another_cluster_is_refused(network):
    liar = network.signatories[4]
    incarnation = incarnation_of(network, liar.peer_id) + 1
    abroad = KeySignatory(liar._identity, ClusterId(b"d" * 32))
    tell(network, abroad.sign(Statement(kind="alive", peer=liar.peer_id, incarnation=incarnation)))
    assert incarnation_of(network, liar.peer_id) == incarnation - 1


def test_bytes_that_are_no_claim_are_refused(network):
    before = network.swims[network.peers[0]].roster.refused
    tell(network, Signed(signer=network.peers[4], body=b"\x80", signature=bytes(64)))
    assert network.swims[network.peers[0]].roster.refused == before + 1
