"""The gate admits one node for a replica: on proof, by the owner's list, and not in place of a holder that answers."""

from dataclasses import replace
from unittest.mock import Mock

import pytest
from msgspec import structs

from tests.unit.secrecy.placement.lying.held import bound_to
from tests.unit.secrecy.placement.rules.listed import name
from tests.unit.secrecy.placement.simulator.doubles import key_epoch_of, node_row, parts_of
from tests.unit.secrecy.placement.simulator.table import Table, body_of
from veil.model.wire.codec import encode
from veil.model.wire.compatibility import ENDORSEMENTS
from veil.model.wire.objects import KINDS, namespace_id, object_id, read_envelope
from veil.model.wire.placement.endorsements import Endorsements
from veil.model.wire.placement.holders import HolderConfirmed
from veil.model.wire.steering import SHORT_PLACE_CHARS, place_of
from veil.secrecy.placement.gate import claims
from veil.secrecy.placement.gate.claims import ReplicaClaim, endorsement_of, is_endorsed
from veil.secrecy.placement.gate.holders import RETURN_RENEWALS, HolderGate, data_holder
from veil.secrecy.placement.gate.verdicts import VERDICT_MAX_S
from veil.secrecy.placement.local import RETIRED_COMMITTEE_S
from veil.secrecy.placement.log.leaves import hash_of, key_of
from veil.secrecy.placement.settings import DEV, SILENT_LEASES


@pytest.fixture
def table():
    table = Table()
    table.view.least = ENDORSEMENTS.since
    return table


@pytest.fixture
def gate(table):
    return HolderGate(table.local(0), {})


def claim_of(table, node, signers=(0, 1), replica=0, **more):
    bound = bound_to(table, table.peers[node], replica, **more)
    signed = [table.signed(signer, endorsement_of(table.view, bound.leaf)) for signer in signers]
    return ReplicaClaim(bound, Endorsements(signatures=tuple((each.signer, each.signature) for each in signed)))


def admits(gate, claim, **how):
    return gate.admit(claim.leaf.peer, claim, **how) is not None


@pytest.mark.parametrize(("signers", "is_enough"), [((), False), ((1,), False), ((1, 1), False), ((1, 3), False), ((1, 2), True)])
def test_it_takes_a_threshold_of_the_committee(table, gate, signers, is_enough):
    assert admits(gate, claim_of(table, 3, signers)) is is_enough


def test_a_remembered_signature_counts_only_for_its_leaf_and_its_member(table, gate):
    claim, other = claim_of(table, 3), claim_of(table, 2)
    assert is_endorsed(gate.local, claim)
    first, (_, signature) = claim.endorsements.signatures
    assert not is_endorsed(gate.local, ReplicaClaim(other.bound, claim.endorsements))
    assert not is_endorsed(gate.local, ReplicaClaim(claim.bound, Endorsements(signatures=(first, (table.peers[2], signature)))))


def test_most_signatures_stay_remembered_when_there_are_a_few_too_many(table, gate, monkeypatch):
    monkeypatch.setattr(claims, "SIGNATURES_REMEMBERED", 200)
    monkeypatch.setattr(claims, "_right_signatures", set())
    monkeypatch.setattr(claims, "verify_signature", verify := Mock(wraps=claims.verify_signature))
    many = [claim_of(table, 3, (0, 1, 2), replica) for replica in range(110)]
    assert all(is_endorsed(gate.local, claim) for claim in many)
    assert verify.call_count == 2 * len(many), "the threshold is enough"
    for _ in range(3):
        verify.reset_mock()
        assert all(is_endorsed(gate.local, claim) for claim in many)
        assert verify.call_count < len(many)
    assert len(claims._right_signatures) == 200


def test_a_claim_counts_only_from_its_node_and_with_its_append(table, gate):
    assert gate.admit(table.peers[2], claim_of(table, 3)) is None
    assert not admits(gate, claim_of(table, 3, appended=False))


def test_a_holder_is_replaced_once_it_is_silent(table, gate):
    first, second = claim_of(table, 2), claim_of(table, 3)
    assert admits(gate, first)
    table.clock.time_s += DEV.holder_silent_s - 1
    assert not admits(gate, second)
    table.clock.time_s += 1
    assert admits(gate, second)
    assert not admits(gate, first)


def test_a_holder_makes_way_only_for_a_later_leaf(table, gate):
    former, holder, successor = (claim_of(table, node) for node in (1, 2, 3))
    assert admits(gate, holder, is_moving=True)
    assert not admits(gate, former)
    assert admits(gate, successor)


def test_only_a_threshold_of_fresh_answers_names_a_former_holder(table, gate):
    former, holder = claim_of(table, 2), claim_of(table, 3)
    assert admits(gate, former)
    assert not admits(gate, holder)
    question = body_of(gate.contests.tick()[0])
    for node, answered in ((0, question), (0, question), (3, question), (1, structs.replace(question, nonce=bytes(16)))):
        gate.contests.on_confirmed(table.peers[node], HolderConfirmed(question=answered))
    assert not admits(gate, holder)
    gate.contests.on_confirmed(table.peers[1], HolderConfirmed(question=question))
    assert admits(gate, holder)


def test_only_the_holder_ends_its_replica(table, gate):
    holder, other = claim_of(table, 2), claim_of(table, 3)
    assert admits(gate, holder)
    table.clock.time_s += DEV.lease_s
    assert not gate.release(other.leaf.peer, other)
    assert not gate.release(other.leaf.peer, holder)
    assert gate.release(holder.leaf.peer, holder)


@pytest.mark.parametrize("returns", [True, False])
def test_after_a_restart_a_rival_waits_for_the_known_holder(table, returns):
    holder, rival = claim_of(table, 2), claim_of(table, 3)
    gate = HolderGate(table.local(0), {key_of(holder.leaf): hash_of(holder.leaf)})
    assert not admits(gate, rival)
    if returns:
        assert admits(gate, holder)
    table.clock.time_s += RETURN_RENEWALS * DEV.renew_s
    assert admits(gate, rival) is not returns


@pytest.mark.parametrize("lack", [{"epoch": None}, {"has_read_chain": lambda: False}], ids=["key epoch", "chain"])
def test_a_node_that_cannot_check_yet_admits_only_the_known_holder(table, lack):
    holder, local = claim_of(table, 2), replace(table.local(0), **lack)
    assert not admits(HolderGate(local, {}), holder)
    assert admits(HolderGate(local, {key_of(holder.leaf): hash_of(holder.leaf)}), holder)


def create_the_workload_again(table):
    row = table.view.object(KINDS["Workload"], table.workload.id)
    table.view.add(replace(row, envelope=encode(structs.replace(read_envelope(row.envelope), uid=b"n" * 16))))


def create_the_namespace_again(table):
    table.view.life = lambda workload: b"second"


def remove_the_node(table):
    table.view.node_rows[3] = replace(table.view.node_rows[3], status="Gone")


def undo_the_append(table):
    table.view.logs.clear()


@pytest.mark.parametrize("change", [create_the_workload_again, create_the_namespace_again, remove_the_node, undo_the_append])
def test_a_claim_ends_with_its_ground(table, gate, change):
    claim = claim_of(table, 3)
    assert admits(gate, claim)
    change(table)
    assert gate.review(view_changed=True) == ([], [key_of(claim.leaf)])
    assert not admits(gate, claim)


def test_a_verdict_is_on_one_very_claim(table, gate):
    claim = claim_of(table, 3)
    assert admits(gate, claim)
    assert not admits(gate, ReplicaClaim(claim.bound))
    assert gate.admit(table.peers[2], claim) is None


def test_a_verdict_lapses_with_time_alone(table, gate):
    claim = claim_of(table, 3)
    assert admits(gate, claim)
    assert gate.has_proof_of(claim)
    table.clock.time_s += VERDICT_MAX_S
    assert not gate.has_proof_of(claim)


def test_a_known_holder_that_cannot_be_checked_counts_without_proof(table):
    holder = claim_of(table, 2)
    gate = HolderGate(replace(table.local(0), epoch=None), {key_of(holder.leaf): hash_of(holder.leaf)})
    assert admits(gate, holder)
    assert not gate.has_proof_of(holder)


def test_a_silent_holder_is_dropped_beside_an_earlier_one_that_answers(table, gate):
    answering, silent = claim_of(table, 2), claim_of(table, 3, replica=1)
    assert admits(gate, answering)
    assert admits(gate, silent)
    table.clock.time_s += SILENT_LEASES * DEV.lease_s
    assert admits(gate, answering)
    assert gate.review(view_changed=True) == ([key_of(silent.leaf)], [])


@pytest.mark.parametrize("least", [(0, 0, 0), ENDORSEMENTS.since])
def test_a_check_reads_nothing_that_verdicts_do_not_follow(table, least):
    table.view.least = least
    claim, local = claim_of(table, 3), table.local(0)
    view = Mock(wraps=table.view)
    spy = Mock(wraps=replace(local, view=view), view=view, cluster=local.cluster)
    gate = HolderGate(spy, {})
    assert gate._judge(key_of(claim.leaf), claim)
    assert {call[0] for call in spy.method_calls if not call[0].startswith("view.")} <= {
        "recent_committees",
        "has_read_chain",
        "ranking.counts",
    }
    assert {call[0] for call in view.method_calls}.isdisjoint({"finality", "log", "key_epoch"})
    assert {call.args for call in view.object.call_args_list} == {
        (KINDS["Workload"], table.workload.id),
        (KINDS["Namespace"], object_id("team", "")),
    }
    assert {call.args for call in view.log_at.call_args_list} == {(table.shard, claim.bound.sequence)}


def test_a_replaced_committee_counts_for_an_hour(table, gate):
    claim = claim_of(table, 3)
    assert admits(gate, claim)
    gate.local.epoch = parts_of(key_epoch_of(table.peers[1:], 2, epoch=2), table.peers[0])
    table.clock.time_s += RETIRED_COMMITTEE_S - 1
    assert admits(gate, claim)
    table.clock.time_s += 1
    assert not admits(gate, claim)


@pytest.mark.parametrize(("is_used", "nodes"), [(True, {0, 1}), (False, {0, 2})])
def test_data_goes_by_the_list_of_its_workloads_or_else_of_its_namespace(table, is_used, nodes):
    name(table, workload=(1,), namespace=(2,))
    about = {"users": [table.workload.id] if is_used else [], "homes": table.peers[:1]}
    holders = [data_holder(table.view, place_of(peer), namespace_id("team"), **about) for peer in table.peers]
    assert {table.peers.index(holder.peer) for holder in holders if holder} == nodes


def test_a_short_place_that_another_key_matches_names_no_node(table):
    place, about = place_of(table.peers[1])[-SHORT_PLACE_CHARS:], {"users": [], "homes": []}
    assert data_holder(table.view, place, namespace_id("team"), **about).peer == table.peers[1]
    table.view.node_rows.insert(0, node_row(9, bytes(28) + table.peers[1][28:]))
    assert data_holder(table.view, place, namespace_id("team"), **about) is None
