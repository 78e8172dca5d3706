"""Rounds in which a coordinator chooses nothing: not their name, not whom they ask, not who is first where nodes tie."""

from dataclasses import replace

import msgspec
import pytest

from tests.unit.secrecy.placement.committee.key_requests import decided, key_share
from tests.unit.secrecy.placement.simulator.doubles import CLUSTER, node_row
from tests.unit.secrecy.placement.simulator.drawn import DrawnTable
from tests.unit.secrecy.placement.simulator.table import Asked, Table, body_of
from veil.base.types import PeerId
from veil.errors import WireInvalid
from veil.model.wire.codec import sha256
from veil.model.wire.placement.rounds import Accept, Decline, Open, Over, Passed, Release, Telemetry, Withheld
from veil.secrecy.placement import reasons
from veil.secrecy.placement.messages import read_opening
from veil.secrecy.placement.ports import Asker
from veil.secrecy.placement.rules.draws import DRAWS_AHEAD_MAX, LOT_BYTES, CandidateDraws, are_due, places_of, read_result
from veil.secrecy.placement.rules.eligibility import find_workload

STRANGERS = Asker(frozenset({"0xowner"}))


@pytest.fixture
def table():
    return DrawnTable()


def asked_for(table, number=0, *, asked=None, given=(0, 1, 2, 3), **request):
    """What a member answers, once its patience is over where it waits; and the member. Each time in a later second."""
    table.clock.time_s += 1
    asked = asked or Asked(table, number)
    built = table.request(**request)
    asked.give_telemetry(given)
    return asked.ask(built) or asked.wait(10), asked


# the form


def test_members_sign_the_order_with_the_result(table):
    request, replies = table.request(), []
    for number in (0, 1, 2):
        asked = Asked(table, number)
        asked.give_telemetry()
        replies.append(asked.ask(request))
    assert {reply.result for reply in replies} == {replies[0].result}
    opened = read_opening(request.open, CLUSTER)
    places, ciphertexts = read_result(opened, replies[0].result)
    vectors = {table.peers[number]: one.vector for number, one in table.telemetry.items()}
    assert places == places_of(opened, vectors)
    assert sorted(places.order) == sorted(opened.candidates)
    assert len(replies[0].result) == LOT_BYTES + len(ciphertexts)


def test_nobody_knows_who_is_first_before_all_telemetry_is_out(table):
    """What anybody has seen of a round when its inputs are fixed leaves every order possible."""
    opened, firsts = table.opened(), set()
    vectors = {peer: bytes([number]) for number, peer in enumerate(table.peers)}
    for last in range(64):
        firsts.add(places_of(opened, vectors | {table.peers[3]: b"unseen %d" % last}).order[0])
    assert firsts == set(table.peers)


def test_an_opening_has_the_name_that_its_contents_give_it(table):
    opened = table.opened()
    assert read_opening(table.signed(table.coordinator, opened), CLUSTER) == opened
    for changed in ({"round": bytes(16)}, {"expires_s": opened.expires_s + 1}, {"draw": 1}):
        with pytest.raises(WireInvalid):
            read_opening(table.signed(table.coordinator, msgspec.structs.replace(opened, **changed)), CLUSTER)
    with pytest.raises(WireInvalid):
        read_opening(table.signed(table.ranks[1], opened), CLUSTER), "nobody takes another coordinator's name"


def test_the_older_form_is_out_once_the_policy_says_so(table):
    older = Table.opened(table)
    assert type(older) is Open
    reply, _ = asked_for(table, opened=older)
    assert reply.reason == reasons.FORM_OUTDATED
    table.view.least = (0, 0, 0)
    assert not are_due(table.view)
    assert isinstance(asked_for(table, opened=older)[0], Release)
    assert isinstance(asked_for(table)[0], Release), "the newer one counts before, too"


def test_keys_go_to_the_node_that_the_signed_order_names(table):
    proof, chosen = decided(table)
    ((peer, _),) = key_share(table, proof.key_request(chosen[0], "resources"))
    assert peer == chosen[0]
    other = bytes(LOT_BYTES) + proof.result[LOT_BYTES:]
    for peer in table.peers:
        assert key_share(table, msgspec.structs.replace(proof.key_request(peer, "resources"), result=other)) == []


@pytest.mark.parametrize("ahead_s", [10**9, 200])
def test_a_round_ends_in_time_whatever_its_opening_says(table, ahead_s):
    reply, _ = asked_for(table, expires_s=int(table.clock.now_s()) + ahead_s)
    assert reply.reason == reasons.ROUND_EXPIRED


# whom it asks


def many(table, count, own):
    """Peers of a larger cluster, the first ``own`` of them the asker's."""
    peers = [PeerId(sha256(b"%d" % number)) for number in range(count)]
    table.view.node_rows = [node_row(number, peer) for number, peer in enumerate(peers)]
    table.view.of = Asker(frozenset(f"operator-{number}" for number in range(own)))
    table.view.fewest = 8
    return peers


@pytest.mark.parametrize("handed_on", [False, True])
def test_every_draw_asks_strangers_together(table, handed_on):
    """Also if the asker has handed its nodes to other accounts."""
    peers = many(table, 64, 40)
    if handed_on:
        table.view.node_rows[:40] = [replace(row, origin="0xowner") for row in table.view.node_rows[:40]]
        table.view.of = Asker(frozenset({"0xowner"}), organisations=frozenset({"0xowner"}))
    among = CandidateDraws(
        view=table.view, workload=find_workload(table.view, table.workload.id), term=table.term, able=peers, places=16
    )
    asked = [among.candidates(number) for number in range(100)]
    assert {len(one) for one in asked} == {16}
    assert min(len(set(one) - set(peers[:40])) for one in asked) == 8
    assert len(set(asked)) == 100
    assert set().union(*asked) == set(peers), "each has its turn"
    assert set(replace(among, places=4).candidates(0)).isdisjoint(peers[:40])


def test_the_next_draw_comes_after_a_decision(table):
    assert isinstance(asked_for(table, draw=DRAWS_AHEAD_MAX)[0], Release)
    reply, asked = asked_for(table, draw=DRAWS_AHEAD_MAX + 1)
    assert reply.reason == reasons.CANDIDATES_WRONG
    assert isinstance(asked_for(table, asked=asked)[0], Release)
    assert isinstance(asked_for(table, asked=asked, draw=DRAWS_AHEAD_MAX + 1)[0], Release)


# who is left out of it


def first_round(table, **request):
    """Its name, and the member that was asked in it."""
    reply, asked = asked_for(table, **request)
    return table.round, asked, reply


def test_a_member_that_withheld_believes_nobody_to_have_refused(table):
    """A false digest has every member withhold, and nothing is decrypted."""
    first, asked, reply = first_round(table, evaluation=bytes(32))
    assert reply.reason == reasons.EVALUATION_DIFFERS
    reply, _ = asked_for(table, asked=asked, given=(0, 1, 2), **table.without(3, reason=reasons.REFUSED, round=first))
    assert reply.reason == reasons.EXCLUSION_UNFOUNDED


def refusals(table, round):
    offered = Accept(round=round, offered=(0, 1), replicas=(0,), salts=(bytes(32),), expires_s=1)
    return [Decline(round=round, replicas=(0,), reason=reasons.CAPACITY_SHORT), offered]


@pytest.mark.parametrize("which", [0, 1], ids=["declined", "took a part"])
def test_a_node_that_says_itself_that_it_refused_is_left_out(table, which):
    first, asked, _ = first_round(table, evaluation=bytes(32))
    word = table.signed(3, refusals(table, first)[which])
    out = table.without(3, reason=reasons.REFUSED, round=first, words={3: word})
    assert isinstance(asked_for(table, asked=asked, given=(0, 1, 2), **out)[0], Release)


def test_only_its_own_word_of_that_round_counts(table):
    first, asked, _ = first_round(table, evaluation=bytes(32))
    whole = Accept(round=first, offered=(0,), replicas=(0,), salts=(bytes(32),), expires_s=1)
    other = Decline(round=bytes(16), replicas=(0,), reason=reasons.CAPACITY_SHORT)
    for word in (table.signed(2, refusals(table, first)[0]), table.signed(3, other), table.signed(3, whole)):
        out = table.without(3, reason=reasons.REFUSED, round=first, words={3: word})
        assert asked_for(table, asked=asked, given=(0, 1, 2), **out)[0].reason == reasons.EXCLUSION_UNFOUNDED


@pytest.mark.parametrize(("reason", "alone"), [(reasons.KEY_UNAVAILABLE, False), (reasons.CAPACITY_SHORT, True)])
def test_nobody_is_asked_alone_but_beside_nodes_that_say_they_have_no_room(table, reason, alone):
    """A coordinator can have nodes decline by keeping keys back. It learns nothing more of those that are full."""
    table.view.of, table.view.fewest = STRANGERS, 4
    first, asked, _ = first_round(table)
    words = {number: table.signed(number, Decline(round=first, replicas=(0,), reason=reason)) for number in (0, 1, 2)}
    out = table.without(0, 1, 2, reason=reasons.REFUSED, round=first, words=words)
    reply, _ = asked_for(table, asked=asked, given=(3,), **out)
    assert isinstance(reply, Release) if alone else reply.reason == reasons.FEW_CANDIDATES


def test_nodes_whose_keys_were_asked_for_are_left_out_and_nobody_is_asked_alone(table):
    """The offers to them need never have been made."""
    table.view.of, table.view.fewest = STRANGERS, 4
    first, asked, _ = first_round(table)
    asked.member._chosen = lambda round: frozenset(table.peers[:3]) if round == first else frozenset()
    reply, _ = asked_for(table, asked=asked, given=(3,), **table.without(0, 1, 2, reason=reasons.REFUSED, round=first))
    assert reply.reason == reasons.FEW_CANDIDATES
    table.view.of = Asker(free=True)
    reply, _ = asked_for(table, asked=asked, given=(3,), **table.without(0, 1, 2, reason=reasons.REFUSED, round=first))
    assert isinstance(reply, Release)


def test_who_is_gone_is_no_company_that_is_missed(table):
    table.view.of, table.view.fewest = STRANGERS, 4
    table.dead |= {table.peers[3]}
    out = table.without(3, reason=reasons.GONE, round=b"")
    assert isinstance(asked_for(table, given=(0, 1, 2), **out)[0], Release)


def test_telemetry_counts_as_missing_once_a_member_has_waited_for_it(table):
    """A coordinator that ends a round at once would else make anybody silent."""
    request = table.request()
    first, asked = table.round, Asked(table)
    assert asked.ask(request) is None
    asked.member.on_over(table.peers[table.coordinator], Over(round=first))
    out = {"reason": reasons.TELEMETRY_MISSING, "round": first}
    reply, _ = asked_for(table, asked=asked, given=(0, 1, 2), **table.without(3, **out))
    assert reply.reason == reasons.EXCLUSION_UNFOUNDED
    word = table.signed(1, Withheld(round=first, reason=reasons.TELEMETRY_MISSING, peers=(table.peers[3],)))
    out = table.without(3, **out, words={3: word})
    assert isinstance(asked_for(table, asked=asked, given=(0, 1, 2), **out)[0], Release)


def test_a_candidate_that_was_not_told_of_the_inputs_gets_them_from_members(table):
    """Its coordinator would have it look silent."""
    asked = Asked(table)
    request = table.request()
    asked.give_telemetry((0, 1, 2))
    asked.ask(request)
    table.clock.time_s += asked.local.settings.telemetry_s / 2
    sent = [(effect.peer, body_of(effect)) for effect in asked.member.look_again()]
    assert (table.peers[3], Passed(message=request.inputs)) in sent
    assert table.telemetry[3].round == Telemetry(round=table.round, epoch=1, vector=b"").round
