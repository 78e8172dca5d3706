"""Candidates and winners: what they take, answer and refuse."""

import math
from contextlib import contextmanager
from dataclasses import replace

import msgspec
import pytest
from msgspec import structs

from tests.doubles.fhe import FakeEncryptor
from tests.unit.secrecy.placement.simulator.doubles import GIB, SimpleCapacity, Workload, parts_of
from tests.unit.secrecy.placement.simulator.table import NODE, SMALL, Asked, body_of
from tests.unit.secrecy.placement.winner.winning_node import KEEP, Winner, bound_winner
from veil.base.types import Figures, RoundId
from veil.errors import StorageUnavailable
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import MEMORY_DEFAULT_BYTES, Resources, object_id
from veil.model.wire.placement.holdings import ShardEnd
from veil.model.wire.placement.rounds import (
    Accept,
    Commit,
    Decline,
    Inputs,
    Leaf,
    Offer,
    RenewReply,
    Telemetry,
)
from veil.secrecy.fhe.encoding import default_encoding
from veil.secrecy.objects.sealing import EpochKeys, Homes, seal_parts
from veil.secrecy.objects.split import ObjectParts
from veil.secrecy.placement import reasons
from veil.secrecy.placement.effects import Send, SendStatus
from veil.secrecy.placement.log.leaves import make_bound
from veil.secrecy.placement.rules.eligibility import find_workload
from veil.secrecy.placement.rules.policies import Traits
from veil.secrecy.placement.rules.ranking import shard_of

HUGE = Figures(cpu_milli=4000, memory_bytes=GIB, disk_bytes=GIB, gpu_count=0)


@pytest.fixture
def winner(table):
    return Winner(table)


# telemetry


def test_a_commitment_first_and_the_telemetry_once_it_is_listed(table, winner):
    commit = body_of(winner.open()[0])
    assert isinstance(commit, Commit)
    signed = table.signed(3, commit)
    sent = winner.candidate.on_inputs(winner.coordinator, Inputs(round=table.round, commits=(signed,)))
    assert [effect.peer for effect in sent] == table.peers[:3]
    telemetry = body_of(sent[0])
    assert isinstance(telemetry, Telemetry)
    assert sha256(telemetry.vector) == commit.telemetry


def test_telemetry_that_is_never_used_looks_like_a_round_s_and_comes_on_time(table, winner):
    winner.candidate._cover_s = 0.0
    first = winner.candidate.tick()
    assert [effect.peer for effect in first] == table.peers[:3], "the committee's"
    assert winner.candidate.tick() == []
    table.clock.time_s += winner.local.settings.cover_tick_s
    again = winner.candidate.tick()
    commit = body_of(winner.open()[0])
    inputs = Inputs(round=table.round, commits=(table.signed(3, commit),))
    real = winner.candidate.on_inputs(winner.coordinator, inputs)
    assert {len(encode(effect.message)) for effect in (*first, *again, *real)} == {len(encode(real[0].message))}
    assert body_of(first[0]).vector != body_of(again[0]).vector


def test_telemetry_that_is_never_used_is_not_kept_and_opens_no_round(table, winner):
    asked = Asked(table)
    (cover, *_) = winner.candidate.tick()
    assert asked.member.on_telemetry(table.peers[3], body_of(cover), cover.message) == []
    assert asked.member._telemetry == {}
    assert winner.open(round=body_of(cover).round) == []


def test_no_telemetry_for_inputs_without_its_commitment(table, winner):
    winner.open()
    other = table.signed(3, Commit(round=table.round, telemetry=bytes(32)))
    assert winner.candidate.on_inputs(winner.coordinator, Inputs(round=table.round, commits=(other,))) == []
    assert winner.candidate.on_inputs(winner.coordinator, Inputs(round=table.round, commits=())) == []


def test_no_telemetry_for_inputs_by_another(table, winner):
    commit = body_of(winner.open()[0])
    inputs = Inputs(round=table.round, commits=(table.signed(3, commit),))
    assert winner.candidate.on_inputs(table.peers[table.ranks[1]], inputs) == []


def test_every_round_gets_another_ciphertext_of_one_size(table, winner):
    first = body_of(winner.open()[0])
    assert body_of(winner.open()[0]) == first
    second = body_of(winner.open(round=RoundId(b"round number two"))[0])
    assert first.telemetry != second.telemetry
    assert len({len(answered.telemetry.sent) for answered in winner.candidate._rounds.values()}) == 1


@pytest.mark.parametrize("changes", [{"expires_s": 1}, {"epoch": 7}, {"candidates": (bytes(32),)}, {"term": 99}, {"shard": 15}])
def test_openings_that_are_not_for_it_are_not_answered(winner, changes):
    assert winner.open(**changes) == []


def test_only_ranked_nodes_are_answered(table, winner):
    opened = table.opened()
    last = table.last_rank
    assert winner.candidate.on_open(table.peers[last], opened, table.signed(last, opened)) == []


# offers


def test_it_reserves_journals_and_accepts(winner):
    (accept,) = winner.offer()
    assert isinstance(accept, Accept)
    (binding,) = winner.journal.bindings.all()
    assert (binding.state, binding.bound) == ("reserved", b"")
    assert decode(binding.resources, Resources).containers["main"].cpu_milli == SMALL.cpu_milli
    assert winner.capacity.free().cpu_milli == 1500
    assert accept.salts == (winner.leaf().salt,)


def test_the_promise_is_in_the_journal_before_the_answer(winner):
    def fails(binding):
        raise OSError("the disk is full")

    winner.journal.bindings.put = fails
    with pytest.raises(OSError, match="full"):
        winner.offer()
    assert winner.holdings.bindings() == []


def test_a_promise_that_the_disk_does_not_take_is_none(winner):
    def full(binding):
        raise StorageUnavailable("a write to the node's database failed: database or disk is full")

    winner.journal.bindings.put = full
    (decline,) = winner.offer()
    assert (type(decline), decline.reason) == (Decline, reasons.STORAGE_UNAVAILABLE)
    assert winner.capacity.free().cpu_milli == 2000


def test_a_promise_whose_sync_fails_is_not_given(winner):
    @contextmanager
    def fails_at_the_end():
        yield
        raise StorageUnavailable("a write to the node's database failed: Input/output error")

    winner.journal.bindings.together = fails_at_the_end
    (decline,) = winner.offer()
    assert (type(decline), decline.reason) == (Decline, reasons.STORAGE_UNAVAILABLE)


def test_shares_may_come_before_the_offer(table, winner):
    opened = table.opened()
    signed = table.signed(table.coordinator, opened)
    winner.candidate.on_open(winner.coordinator, opened, signed)
    for member in (1, 2):
        assert winner.candidate.on_key_share(table.peers[member - 1], winner.share(member, opened)) == []
    effects = winner.candidate.on_offer(
        winner.coordinator, Offer(open=signed, transcript=bytes(32), place=0, replicas=(0,), checked=True)
    )
    assert isinstance(winner.answers(effects)[0], Accept)


def test_too_few_shares_end_in_a_decline(table, winner):
    assert winner.offer(shares=(1,)) == []
    table.clock.time_s += 60
    (decline,) = [body_of(e) for e in winner.candidate.tick() if isinstance(e, Send)][:1]
    assert decline == Decline(round=table.round, replicas=(0,), reason=reasons.KEY_UNAVAILABLE)


def test_a_share_by_another_than_its_member_is_not_taken(table, winner):
    opened = table.opened()
    winner.offer(shares=(1,), opened=opened)
    assert winner.candidate.on_key_share(table.peers[2], winner.share(2, opened)) == []
    assert winner.journal.bindings.all() == []


def test_a_wrong_share_waits_for_a_third(table, winner):
    opened = table.opened()
    winner.offer(shares=(1,), opened=opened)
    bad = msgspec.structs.replace(winner.share(2, opened), share=b"x" * len(winner.share(2, opened).share))
    assert winner.candidate.on_key_share(table.peers[1], bad) == []
    assert winner.journal.bindings.all() == []


def test_what_does_not_fit_exactly_is_declined_without_a_figure(table):
    table.workload = Workload("web", 3, HUGE, table.peers[:3], 2)
    table.view.add(*table.workload.rows())
    winner = Winner(table)
    (decline,) = winner.offer()
    assert decline == Decline(round=table.round, replicas=(0,), reason=reasons.CAPACITY_SHORT)
    assert winner.journal.bindings.all() == []


async def test_the_winner_takes_exactly_what_was_encrypted(table):
    encrypted = []

    class Recorder(FakeEncryptor):
        def demand(self, demand, secret=b""):
            encrypted.append(demand)
            return super().demand(demand, secret)

    containers = {
        "main": ContainerResources(cpu_milli=300, memory_bytes=GIB, disk_bytes=5, gpu_count=1),
        "side": ContainerResources(cpu_milli=70, memory_bytes=GIB, disk_bytes=6, gpu_count=2),
        "idle": ContainerResources(),
    }
    resources = Resources(containers=containers)
    parts = ObjectParts(kind="Workload", namespace="team", name="web", object_id=table.workload.id, resources=resources)
    keys = EpochKeys(epoch=1, committee=tuple(table.peers[:3]), threshold=2, encryptor=Recorder(1))
    sealed = await seal_parts(parts, keys, Homes((), b""))
    table.workload.resources = sealed.resources_digest
    table.workload.blobs[sealed.resources_digest] = sealed.resources
    table.view.add(*table.workload.rows())
    without, winner = (Winner(table, capacity=SimpleCapacity(table.clock, replace(NODE, gpu_count=4))) for _ in range(2))
    without.local.traits = Traits(has_gpus=lambda key, resources: False)
    assert [one.reason for one in without.offer() if isinstance(one, Decline)] == [reasons.CAPACITY_SHORT]
    winner.offer()
    ((taken, _),) = winner.capacity.taken.values()
    memory_bytes = 2 * GIB + MEMORY_DEFAULT_BYTES
    assert [taken] == encrypted == [Figures(cpu_milli=370, memory_bytes=memory_bytes, disk_bytes=11, gpu_count=3)]


def test_a_winner_takes_what_its_figures_ask_for_and_nothing_else(table):
    """Who may ask anything would learn who answers: one node's free memory, by a question of its own making."""
    encoding = structs.replace(default_encoding(), demands="repeated")
    answers = []
    for demand in (table.workload.demand, sha256(b"another question")):
        winner = Winner(table)
        winner.local.epoch = parts_of(table.key_epoch, winner.local.peer, encoding)
        answers += winner.offer(opened=table.opened(demand=demand))
    taken, refused = answers[-2:]
    assert isinstance(taken, Accept)
    assert isinstance(refused, Decline)
    assert refused.reason == reasons.DEMAND_NOT_ANCHORED
    assert winner.capacity.taken == {}
    assert winner.journal.bindings.all() == []
    winner = Winner(table)
    assert isinstance(winner.offer(opened=table.opened(demand=sha256(b"another question")))[-1], Accept), "an earlier epoch"


def test_a_repeated_offer_gets_the_same_answer(table, winner):
    opened = table.opened()
    first = winner.offer(opened=opened)
    again = winner.candidate.on_offer(
        winner.coordinator,
        Offer(open=table.signed(table.coordinator, opened), transcript=b"t" * 32, place=0, replicas=(0,), checked=True),
    )
    assert winner.answers(again) == first
    assert len(winner.journal.bindings.all()) == 1


# bindings


def test_it_is_bound_by_the_log_and_not_by_a_message(winner):
    winner.offer()
    bound = make_bound(winner.table.shard, 1, [winner.leaf()], 0)
    winner.answers(winner.holdings.on_bound(winner.coordinator, bound))
    assert winner.states() == ["reserved"]
    winner.append()
    winner.look()
    assert winner.states() == ["bound"]


def test_it_finds_its_leaf_without_a_message(winner):
    winner.offer()
    winner.append()
    winner.look()
    winner.look()
    assert winner.states() == ["bound"]


def test_an_append_by_an_unranked_operator_is_ignored(table, winner):
    winner.offer()
    bound = winner.append(sender=f"operator-{table.last_rank}")
    winner.answers(winner.holdings.on_bound(winner.coordinator, bound))
    winner.look()
    assert winner.states() == ["reserved"]
    assert not winner.holdings.bindings()[0].bound


def test_a_proof_of_another_leaf_is_refused(winner):
    winner.offer()
    other = msgspec.structs.replace(winner.leaf(), salt=bytes(32))
    bound = winner.append(leaf=other)
    (reply,) = winner.answers(winner.holdings.on_bound(winner.coordinator, bound))
    assert reply.reason == reasons.RELEASED


def test_a_wrong_proof_is_not_taken(winner):
    winner.offer()
    bound = winner.append()
    winner.table.workload.blobs.clear()
    wrong = msgspec.structs.replace(bound, proof=(bytes(32),))
    winner.answers(winner.holdings.on_bound(winner.coordinator, wrong))
    assert not winner.holdings.bindings()[0].bound


def test_a_reservation_that_is_over_is_let_go_for_good(table, winner):
    winner.offer()
    leaf = winner.leaf()
    table.clock.time_s += winner.local.settings.reserve_s
    bound = winner.append(leaf=leaf)
    winner.look()
    assert winner.holdings.bindings() == []
    assert winner.capacity.free() == winner.capacity.total()
    (reply,) = winner.answers(winner.holdings.on_bound(winner.coordinator, bound))
    assert reply == Decline(round=table.round, replicas=(0,), reason=reasons.RELEASED)


def test_it_starts_only_at_the_policy_s_finality(table):
    table.view.final_lag = 3
    winner = Winner(table)
    winner.local.settings = replace(winner.local.settings, finality="finalized")
    winner.offer()
    winner.append()
    winner.look()
    assert winner.states() == ["reserved"]
    assert winner.holdings.bindings()[0].bound
    table.view.block += 3
    winner.look()
    assert winner.states() == ["bound"]


def test_after_a_restart_nothing_starts_before_a_coordinator_s_word(table, winner):
    table.view.final_lag = 3
    winner.local.settings = replace(winner.local.settings, finality="finalized")
    winner.offer()
    winner.append()
    winner.look()
    again = Winner(table, journal=winner.journal)
    table.view.block += 3
    again.look()
    assert again.states() == ["reserved"]
    key = next(iter(again.holdings._held))
    again.answers(again.holdings.on_renew_reply(key, winner.coordinator, RenewReply(keep=True)))
    assert again.states() == ["reserved"]
    again.answers(again.holdings.on_renew_reply(key, winner.coordinator, KEEP))
    assert again.states() == ["bound"]


def test_a_restarted_node_still_has_its_binding_and_its_room(table, winner):
    bound_winner(winner)
    again = Winner(table, journal=winner.journal)
    assert again.states() == ["bound"]
    assert again.capacity.free().cpu_milli == 1500


@pytest.mark.parametrize("appended", [True, False])
def test_what_no_longer_fits_after_a_restart_is_counted_all_the_same(table, winner, appended):
    """The machine has become smaller, or the operator gives less of it: the room is gone, and nothing more is promised."""
    if appended:
        bound_winner(winner)
    else:
        winner.offer()
    again = Winner(table, journal=winner.journal, capacity=SimpleCapacity(table.clock, replace(SMALL, cpu_milli=400)))
    assert again.capacity.free().cpu_milli < 0
    if not appended:
        table.clock.time_s += again.local.settings.reserve_s + 1
        again.look()
        assert again.capacity.free().cpu_milli == 400, "a reservation that ended gives its room back"


def test_a_restarted_node_remembers_its_turn(table, winner):
    assert winner.candidate._since_last_s(find_workload(table.view, table.workload.id).owner) == math.inf
    winner.offer()
    table.clock.time_s += 90
    again = Winner(table, journal=winner.journal)
    assert again.candidate._since_last_s(find_workload(table.view, table.workload.id).owner) == 90


def test_a_turn_is_the_owner_s_and_tells_nobody_else_that_a_node_took_something(table, winner):
    winner.offer()
    other = replace(find_workload(table.view, table.workload.id), owner="0xanother")
    assert winner.candidate._since_last_s(other.owner) == math.inf


def test_renewals_go_to_all_ranks_and_homes_at_a_cadence(table, winner):
    table.view.home_peers = {table.workload.id: (table.peers[table.last_rank],)}
    bound_winner(winner)
    table.clock.time_s += 1.0
    asked = [effect.peer for effect in winner.holdings.look_again() if isinstance(effect, SendStatus)]
    assert asked == [table.peers[number] for number in (*table.ranks[:3], table.last_rank)]
    assert [e for e in winner.holdings.look_again() if isinstance(e, SendStatus)] == []


def test_a_coordinator_is_told_what_is_held_once_all_appends_were_looked_through(table, winner):
    def told(asker, sequence):
        answer = winner.holdings.answer_roll_call(asker, [ShardEnd(shard=table.shard, sequence=sequence)])
        held = [record.report.bound.leaf for record in answer.records]
        return [end.sequence for end in answer.shards], held

    assert told(winner.coordinator, 0) == ([0], [])
    winner.offer()
    leaf = winner.leaf()
    assert told(winner.coordinator, 0) == ([0], []), "promised, not appended"
    winner.append(leaf=leaf)
    assert told(winner.coordinator, 1) == ([], []), "nobody has looked into the append yet"
    winner.look()
    winner.look()
    assert told(winner.coordinator, 1) == ([1], [leaf])
    assert told(winner.coordinator, 2) == ([], []), "an append that this node has not seen"
    assert told(table.peers[table.last_rank], 1) == ([], []), "it coordinates nothing here"


def test_only_a_coordinator_ends_a_binding(table, winner):
    key = bound_winner(winner)
    stop = RenewReply(keep=False, reason=reasons.SUPERSEDED)
    winner.holdings.on_renew_reply(key, table.peers[table.last_rank], stop)
    assert winner.states() == ["bound"]
    winner.holdings.on_renew_reply(key, winner.coordinator, stop)
    assert winner.states() == ["superseded"]
    assert winner.capacity.free().cpu_milli == 1500
    winner.holdings.release(key)
    assert winner.holdings.bindings() == []
    assert winner.capacity.free() == winner.capacity.total()


def test_a_promise_outlives_what_the_agent_made_ready_for_an_earlier_one(winner):
    winner.offer()
    (key,) = winner.holdings._held
    winner.holdings.note_stopped(key)
    assert winner.states() == ["reserved"]


def test_a_reorg_that_replaces_the_append_ends_the_binding(table, winner):
    bound_winner(winner)
    table.view.append(table.shard, 1, bytes(32), sender=f"operator-{table.coordinator}")
    winner.look()
    assert winner.states() == ["superseded"]


def test_an_offer_of_what_it_holds_is_declined(table, winner):
    bound_winner(winner)
    table.round = RoundId(b"round number two")
    answers = winner.offer(opened=table.opened())
    assert answers[0] == Decline(round=table.round, replicas=(0,), reason=reasons.ALREADY_BOUND)


# several replicas in one offer


def test_it_takes_as_many_replicas_as_fit_exactly(table):
    table.workload = Workload("web", 6, SMALL, table.peers[:3], 2)
    table.view.add(*table.workload.rows())
    winner = Winner(table)
    (accept,) = winner.offer(opened=table.opened(replicas=(0, 1, 2, 3, 4, 5)))
    assert accept.offered == (0, 1, 2, 3, 4, 5)
    assert accept.replicas == (0, 1, 2, 3), "2000 milli-cores take four of 500"
    assert len(set(accept.salts)) == 4
    assert [binding.replica for binding in winner.journal.bindings.all()] == [0, 1, 2, 3]
    assert {decode(binding.leaf, Leaf).checked for binding in winner.journal.bindings.all()} == {True}


def test_what_it_holds_already_is_left_out_of_an_acceptance(table, winner):
    bound_winner(winner)
    table.round = RoundId(b"round number two")
    answers = winner.offer(opened=table.opened(replicas=(0, 1)))
    (accept,) = [answer for answer in answers if isinstance(answer, Accept)]
    assert accept.replicas == (1,)


@pytest.mark.parametrize("traits", [Traits(), Traits(quota=2)])
def test_what_policy_forbids_by_now_is_refused_at_the_offer(table, traits):
    """Two rounds may have asked the node before it held anything."""
    table.workload = Workload("web", 6, SMALL, table.peers[:3], 2, apart=not traits.quota)
    table.view.add(*table.workload.rows())
    winner = Winner(table)
    winner.local.traits = traits
    (accept,) = winner.offer(opened=table.opened(replicas=(0, 1, 2)))
    assert accept.replicas == ((0, 1) if traits.quota else (0,))
    table.round = RoundId(b"round number two")
    (decline,) = winner.offer(opened=table.opened(replicas=(3, 4)))
    assert (decline.reason, decline.replicas) == (reasons.CAPACITY_SHORT, (3, 4))


@pytest.mark.parametrize("has_one_owner", [True, False])
def test_the_quota_goes_by_the_namespaces_owner_and_not_by_the_account_that_wrote(table, has_one_owner):
    winner = Winner(table, traits=Traits(quota=1, borrower=lambda workload: "lab" if has_one_owner else workload.hex()))
    (first,) = winner.offer()
    name = next(name for name in map(str, range(999)) if shard_of(object_id(table.workload.namespace, name)) == table.shard)
    table.workload = Workload(name, 3, SMALL, table.peers[:3], 2)
    table.view.add(*table.workload.rows())
    table.round = RoundId(b"round number two")
    (second,) = winner.offer()
    assert (isinstance(first, Accept), isinstance(second, Accept)) == (True, not has_one_owner)


@pytest.mark.parametrize("accepts", [True, False])
def test_a_namespace_that_the_node_does_not_accept_is_refused_as_what_does_not_fit(table, accepts):
    (answer,) = Winner(table, traits=Traits(accepts=lambda workload: accepts)).offer()
    assert isinstance(answer, Accept) if accepts else answer.reason == reasons.CAPACITY_SHORT


def test_what_a_runtime_class_takes_is_reserved_as_well(table):
    table.workload = Workload("web", 3, SMALL, table.peers[:3], 2, selector={"runtime": "large"})
    table.view.add(*table.workload.rows())
    traits = Traits(overhead_bytes=lambda selector: {"large": GIB // 4}[selector["runtime"]])
    winner = Winner(table, traits=traits)
    before = winner.capacity.free().memory_bytes
    (accept,) = winner.offer()
    assert isinstance(accept, Accept)
    restarted = Winner(table, journal=winner.journal, traits=traits)
    for one in (winner, restarted):
        assert before - one.capacity.free().memory_bytes == SMALL.memory_bytes + GIB // 4


def test_a_second_offer_in_one_round_is_of_other_replicas(table):
    winner = Winner(table)
    opened = table.opened(replicas=(0, 1, 2))
    signed = table.signed(table.coordinator, opened)
    taken = []
    for replicas in ((0,), (1, 2)):
        offer = Offer(open=signed, transcript=bytes(32), place=0, replicas=replicas, checked=True)
        effects = winner.candidate.on_offer(winner.coordinator, offer)
        for member in (1, 2):
            effects += winner.candidate.on_key_share(table.peers[member - 1], winner.share(member, opened))
        taken += winner.answers(effects)
    assert [accept.replicas for accept in taken] == [(0,), (1, 2)]


def test_replicas_that_the_round_is_not_about_are_not_answered(table, winner):
    signed = table.signed(table.coordinator, table.opened())
    offer = Offer(open=signed, transcript=bytes(32), place=0, replicas=(1,), checked=True)
    assert winner.candidate.on_offer(winner.coordinator, offer) == []


def test_an_opening_waits_for_its_workload_to_be_seen(table, winner):
    rows = {key: table.view.objects.pop(key) for key in list(table.view.objects)}
    table.view.objects |= rows
    opened = table.opened()
    signed = table.signed(table.coordinator, opened)
    table.view.objects.clear()
    assert winner.candidate.on_open(winner.coordinator, opened, signed) == []

    def commits():
        return [effect.peer for effect in winner.candidate.tick() if isinstance(body_of(effect), Commit)]

    assert commits() == []
    table.view.objects |= rows
    assert commits() == [winner.coordinator]


def test_a_repeated_opening_counts_as_one_answered_round(table):
    answered = []
    node = Winner(table, traits=Traits(answered=answered.append))
    assert node.open() == node.open()
    assert answered == [table.opened().object_id]
