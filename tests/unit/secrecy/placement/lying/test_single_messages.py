"""One party's message neither stops the rounds of others nor narrows them down."""

from dataclasses import replace

import pytest
from msgspec import structs

from tests.unit.secrecy.placement.committee.key_requests import told_of_nothing
from tests.unit.secrecy.placement.lying.held import announce, bound_to
from tests.unit.secrecy.placement.simulator.doubles import CLUSTER, MemoryJournal, MemoryPads, MemorySingleRuns, Reports
from tests.unit.secrecy.placement.simulator.drawn import DrawnTable
from tests.unit.secrecy.placement.simulator.table import Asked, Table, body_of
from tests.unit.secrecy.placement.winner.winning_node import Winner, bound_winner
from veil.base.types import SHARDS
from veil.errors import WireInvalid
from veil.model.wire import compatibility
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import KINDS, SealedPart, encode_envelope, object_id, read_envelope
from veil.model.wire.placement.rounds import Accept, Release, RenewReply
from veil.secrecy.fhe.sharing import split_secret
from veil.secrecy.placement import reasons
from veil.secrecy.placement.committee.holders import KnownHolders
from veil.secrecy.placement.core import Core
from veil.secrecy.placement.effects import AnnounceHolding
from veil.secrecy.placement.messages import open_any
from veil.secrecy.placement.ports import Asker
from veil.secrecy.placement.winner.opening import open_with


@pytest.fixture
def table():
    table = DrawnTable()
    table.view.least = compatibility.FIRST_HAND.since
    return table


# rounds


def test_a_request_of_the_older_form_does_not_use_up_the_round_that_it_names(table):
    asked, honest = Asked(table), table.request()
    forged = Table.request(table, opened=Table.opened(table, round=table.round), by=table.last_rank, committed=())
    assert asked.ask(forged, table.last_rank).reason == reasons.FORM_OUTDATED
    asked.give_telemetry()
    assert isinstance(asked.ask(honest), Release)


@pytest.mark.parametrize("member", [-1000, 0])
def test_a_quorum_names_no_member_that_cannot_exist(table, member):
    signed = table.signed(table.coordinator, table.request(members=(member, 1, 2)))
    with pytest.raises(WireInvalid):
        open_any(signed.signer, encode(signed), CLUSTER)


def test_a_fault_of_one_role_does_not_silence_the_others(table):
    core, faults = Core(table.local(0), MemoryJournal(), table.capacity(), Reports(), MemoryPads()), []
    core.member.look_again = lambda: [][0]
    core.holdings.announcements.due([])
    core.holdings.announcements.on_probe(table.peers[1])
    assert AnnounceHolding in map(type, core.look_again(faults=faults))
    assert [type(fault) for fault in faults] == [IndexError]


@pytest.mark.parametrize("why", ["it ends too late", "it has the older form"])
def test_a_member_passes_on_no_opening_that_candidates_would_ignore(table, why):
    asked = Asked(table)
    opened = table.opened(expires_s=asked.local.latest_end_s() + 10) if why == "it ends too late" else Table.opened(table)
    asked.look_for(table.request(opened=opened, committed=(0,)), 1, 2, 3)
    assert asked.passed == []


def test_a_second_signature_under_an_opening_makes_no_candidate_silent(table):
    winner, opened = Winner(table), table.opened()
    signed = table.signed(table.coordinator, opened)
    (commit,) = winner.candidate.on_open(winner.coordinator, opened, signed)
    assert winner.candidate.on_open(winner.coordinator, opened, structs.replace(signed, signature=bytes(64))) == [commit]


@pytest.mark.parametrize(
    ("silent", "gone", "one_organisation", "is_released"),
    [
        ((3,), (), (), True),
        ((1, 2, 3), (), (), False),
        ((1, 2, 3), (2, 3), (), True),
        ((1, 2, 3), (), (1, 2, 3), True),
    ],
)
def test_silence_leaves_no_stranger_alone_unless_one_organisation_chose_it(table, silent, gone, one_organisation, is_released):
    table.view.of, table.view.fewest = Asker(frozenset({"0xowner"})), 4
    table.dead |= {table.peers[number] for number in gone}
    for number in one_organisation:
        table.view.node_rows[number] = replace(table.view.node_rows[number], origin="0xone")
    asked, request = Asked(table), table.request(committed=set(range(4)) - set(silent))
    asked.look_for(request, *silent)
    asked.give_telemetry()
    reply = asked.ask(request) or asked.wait(10)
    assert isinstance(reply, Release) if is_released else reply.reason == reasons.FEW_CANDIDATES


# shares of keys


@pytest.mark.parametrize("liar", [1, 2, 3])
@pytest.mark.parametrize("lie", ["one byte", "of another key"])
def test_one_wrong_share_keeps_no_node_from_accepting(table, liar, lie):
    winner, opened = Winner(table), table.opened()
    winner.offer(shares=(), opened=opened)
    wrong = b"x" if lie == "one byte" else split_secret(bytes(32), 3, 2)[liar - 1]
    shares = [structs.replace(winner.share(liar, opened), share=wrong)]
    shares += [winner.share(member, opened) for member in (1, 2, 3) if member != liar]
    sent = [effect for one in shares for effect in winner.candidate.on_key_share(table.peers[one.member - 1], one)]
    assert [type(body_of(effect)) for effect in sent] == [Accept]


@pytest.mark.parametrize(("members", "threshold", "wrong"), [(11, 6, 5), (64, 33, 1)])
def test_enough_choices_of_shares_are_tried(table, members, threshold, wrong):
    workload = table.workload
    part = structs.replace(decode(workload.blobs[workload.resources], SealedPart), threshold=threshold)
    good, bad = (split_secret(key, members, threshold) for key in (workload.key.reveal(), bytes(32)))
    shares = dict(enumerate(bad[:wrong] + good[wrong:], 1))
    assert open_with(part, shares, "resources", workload.id)[0] == encode(workload.asked)


# holders


def test_a_stand_in_alone_ends_no_new_replica(table):
    winner = Winner(table, table.last_rank)
    key, (first, second) = bound_winner(winner), (table.peers[number] for number in table.ranks[1:3])
    for peer, state in ((first, "bound"), (first, "bound"), (second, "superseded")):
        winner.holdings.on_renew_reply(key, peer, RenewReply(keep=False, reason=reasons.SUPERSEDED))
        assert winner.states() == [state]


def is_held(table, bound):
    holders = told_of_nothing(KnownHolders(table.local(0), MemorySingleRuns()))
    announce(holders, table.peers[3], bound)
    return bool(holders.held_before(table.opened()))


def test_a_leaf_in_another_shard_makes_no_holder(table):
    own, holder = table.shard, table.peers[3]
    table.shard = (own + 1) % SHARDS
    table.coordinator = table.peers.index(table.local(0).ranking.coordinators(table.shard, table.term)[0])
    assert not is_held(table, bound_to(table, holder, 0))


@pytest.mark.parametrize(
    ("named_by", "blocks_before", "holds"), [("workload", 1, False), ("space", 1, False), ("space", 0, True)]
)
def test_a_leaf_makes_no_holder_of_an_organisation_that_was_not_admitted_then(table, named_by, blocks_before, holds):
    row = table.workload.rows()[0]
    named = structs.replace(read_envelope(row.envelope), organisations=(b"a" * 20,))
    if named_by == "workload":
        table.view.add(replace(row, envelope=encode_envelope(named)))
    else:
        envelope = encode_envelope(structs.replace(named, kind="Namespace", namespace="", name="team"))
        fields = {"kind": KINDS["Namespace"], "object_id": object_id("team", ""), "block": table.view.block - blocks_before}
        table.view.add(replace(row, envelope=envelope, **fields))
    bound = bound_to(table, table.peers[3], 0)
    assert is_held(table, bound) == holds
    table.view.channel = True
    assert is_held(table, bound) == (named_by == "space"), "it may have been bound long before the namespace's list"


def test_a_node_holds_replicas_of_one_life_of_a_namespace_at_a_time(table):
    winner, of = Winner(table), table.workload.id
    key = bound_winner(winner)
    table.view.life = lambda of: b"2" * 32
    assert winner.candidate.lives.is_outlived(of)
    assert winner.offer(opened=table.opened(replicas=(1,)))[-1].reason == reasons.CAPACITY_SHORT
    winner.holdings.give_up(reasons.DELETED, winner.candidate.lives.is_outlived)
    assert (winner.states(), winner.candidate.lives.is_outlived(of)) == (["superseded"], True)
    winner.holdings.note_stopped(key)
    assert isinstance(winner.offer(opened=table.opened(replicas=(2,)))[-1], Accept)
    assert not Winner(table, journal=winner.journal).candidate.lives.is_outlived(of)
