"""Key holders: whom they hand a share of a sealed key to."""

from dataclasses import replace

import msgspec
import pytest

from tests.doubles.fhe import FakeDecryptor
from tests.unit.secrecy.placement.committee.key_requests import decided, keeper_of, key_share
from tests.unit.secrecy.placement.simulator.table import NODE, Asked, Table, body_of
from veil.base.types import RoundId
from veil.model.wire.codec import encode
from veil.model.wire.merkle import leaf_hash, root_of
from veil.model.wire.objects import read_envelope
from veil.model.wire.placement.rounds import Leaf, Telemetry
from veil.secrecy.placement.coordinator.proofs import DecisionProof
from veil.secrecy.placement.log.leaves import make_bound


def test_a_key_share_goes_to_the_chosen_node_from_a_member_that_saw_nothing_else(table):
    proof, chosen = decided(table)
    ((peer, share),) = key_share(table, proof.key_request(chosen[0], "resources"))
    assert peer == chosen[0]
    assert (share.member, share.part) == (3, table.workload.resources)


def test_two_rounds_of_one_workload_that_choose_one_node_both_get_their_shares(table):
    keeper, proofs = keeper_of(table.local(2)), []
    for replica, name in enumerate((b"round number one", b"round number two")):
        table.round = RoundId(name)
        table.telemetry.clear()
        proofs.append(decided(table, replicas=(replica,)))
    winner = next(peer for peer in proofs[0][1][:3] if peer in proofs[1][1][:3])
    for proof, chosen in proofs:
        request = msgspec.structs.replace(proof.key_request(winner, "resources"), place=chosen.index(winner))
        (fetch,) = keeper.on_key_request(table.peers[table.coordinator], request)
    shares = keeper.on_content(fetch.digest, table.workload.blobs[fetch.digest])
    assert [body_of(effect).round for effect in shares] == [b"round number one", b"round number two"]


def test_no_key_share_for_anybody_else(table):
    proof, chosen = decided(table)
    assert key_share(table, proof.key_request(chosen[1], "resources")) == []
    assert key_share(table, msgspec.structs.replace(proof.key_request(chosen[0], "resources"), place=1)) == []


def test_at_most_three_nodes_are_offered_one_replica(table):
    proof, chosen = decided(table)
    assert len(chosen) == 4
    fourth = msgspec.structs.replace(proof.key_request(chosen[3], "resources"), place=3)
    assert key_share(table, fourth) == []


def test_no_key_share_for_one_who_is_not_the_round_s_coordinator(table):
    proof, chosen = decided(table)
    request = proof.key_request(chosen[0], "resources")
    assert key_share(table, request, sender=table.peers[table.ranks[1]]) == []


def test_another_opening_under_the_same_round_gets_nothing(table):
    """A coordinator shows the decision of one replica's round to get at another workload's resources."""
    proof, chosen = decided(table)
    other = table.signed(table.coordinator, table.opened(replicas=(1,)))
    swapped = msgspec.structs.replace(proof.key_request(chosen[0], "resources"), open=other)
    assert key_share(table, swapped) == []


def test_forged_or_too_few_partials_get_nothing(table):
    proof, chosen = decided(table)
    request = proof.key_request(chosen[0], "resources")
    one = msgspec.structs.replace(request, partials=request.partials[:1])
    twice = msgspec.structs.replace(request, partials=(request.partials[0], request.partials[0]))
    forged = msgspec.structs.replace(request.partials[1], signer=table.peers[3])
    stranger = msgspec.structs.replace(request, partials=(request.partials[0], forged))
    for bad in (one, twice, stranger):
        assert key_share(table, bad) == []


class LateLiar(FakeDecryptor):
    """Has heard ``other``'s partials, and makes its own so that each subset of the two opens to ``wanted``."""

    def __init__(self, member, other, wanted):
        super().__init__(1, member, threshold=2)
        self.other, self.wanted = other, wanted

    def _part(self, bits, subset):
        heard = FakeDecryptor(1, self.other, threshold=2)._part(bits, subset)
        return bytes(a ^ b for a, b in zip(heard, self.wanted, strict=True))


def test_one_member_that_lies_and_coordinates_gets_no_key(table):
    """It has all three decrypt, and shows its own partials and one member's, which name its node: that one has no room."""
    liar = next(number for number in table.ranks[:3] if number < 3)
    other, third = (number for number in range(3) if number != liar)
    own = table.peers[liar]
    full = table.local(liar).epoch.encryptor.telemetry(NODE, 1.0)
    table.telemetry[liar] = Telemetry(round=table.round, epoch=1, vector=full)
    built = table.request(by=liar)
    asked = Asked(table, other)
    asked.give_telemetry()
    release = asked.ask(built, sender=liar)
    honest = asked.partial(release)
    wanted = [*(int(peer == own) for peer in table.opened().candidates), 0]
    lie = LateLiar(liar + 1, other + 1, wanted).partial(release.result, honest.members)
    signed = table.signed(liar, msgspec.structs.replace(honest, member=liar + 1, partial=lie))
    proof = DecisionProof(built.open, built.inputs, (other + 1, liar + 1), (release.partial, signed), release.result, 0)
    request = proof.key_request(own, "resources")
    assert [key_share(table, request, number=number, sender=own) for number in (other, third)] == [[], []]
    table.dead.add(table.peers[third])
    assert key_share(table, request, number=other, sender=own), "with nobody left who could check it, it is believed"


def test_an_unchecked_decision_counts_once_all_who_could_check_it_are_gone(table):
    table.dead.add(table.peers[2])
    proof, chosen = decided(table, members=(1, 2))
    request = proof.key_request(chosen[0], "resources")
    assert key_share(table, request, number=0)
    table.dead.clear()
    assert key_share(table, request, number=0) == []


def test_an_unchecked_decision_counts_beside_a_member_that_says_it_can_check_none(table):
    table.dead.add(table.peers[2])
    proof, chosen = decided(table, members=(1, 2))
    table.dead.clear()
    keeper = keeper_of(table.local(0))
    request = proof.key_request(chosen[0], "resources")
    keeper.local.liveness.abstaining = {table.peers[2]: 2}
    assert keeper.on_key_request(table.peers[table.coordinator], request) == [], "in another epoch"
    keeper.local.liveness.abstaining = {table.peers[2]: 1}
    assert keeper.on_key_request(table.peers[table.coordinator], request)


def test_a_member_that_lost_its_share_does_not_wait_for_itself(table):
    table.dead.add(table.peers[2])
    proof, chosen = decided(table, members=(1, 2))
    table.dead.clear()
    local = table.local(2)
    local.epoch = replace(local.epoch, decryptor=None)
    assert keeper_of(local).on_key_request(table.peers[table.coordinator], proof.key_request(chosen[0], "resources"))


def test_who_comes_back_after_an_unchecked_decision_does_not_undo_it():
    """The key of a template is asked for once the append is final, which can take a quarter of an hour."""
    table = Table(confidential=True)
    table.dead.add(table.peers[2])
    proof, chosen = decided(table, members=(1, 2))
    leaf = Leaf(
        salt=bytes(32),
        object_id=table.workload.id,
        generation=1,
        replica=0,
        round=table.round,
        epoch=1,
        transcript=bytes(32),
        peer=chosen[0],
        checked=False,
    )
    bound = make_bound(table.shard, 1, [leaf], 0)
    table.view.append(table.shard, 1, root_of([leaf_hash(leaf)]), sender=f"operator-{table.coordinator}")
    keepers = [keeper_of(table.local(number)) for number in (0, 1)]
    assert keepers[0].on_key_request(table.peers[table.coordinator], proof.key_request(chosen[0], "resources"))
    table.dead.clear()
    asked = proof.key_request(chosen[0], "template", bound)
    assert [bool(keeper.on_key_request(table.peers[table.coordinator], asked)) for keeper in keepers] == [True, False]


def test_a_changed_result_gets_nothing(table):
    proof, chosen = decided(table)
    request = proof.key_request(chosen[0], "resources")
    assert key_share(table, msgspec.structs.replace(request, result=request.result + b"x")) == []


def test_the_key_of_a_template_needs_the_appended_leaf():
    table = Table(confidential=True)
    proof, chosen = decided(table)
    leaf = Leaf(
        salt=bytes(32),
        object_id=table.workload.id,
        generation=1,
        replica=0,
        round=table.round,
        epoch=1,
        transcript=bytes(32),
        peer=chosen[0],
        checked=True,
    )
    bound = make_bound(table.shard, 1, [leaf], 0)
    assert key_share(table, proof.key_request(chosen[0], "template")) == []
    assert key_share(table, proof.key_request(chosen[0], "template", bound)) == []
    table.view.append(table.shard, 1, root_of([leaf_hash(leaf)]), sender=f"operator-{table.coordinator}")
    ((_, share),) = key_share(table, proof.key_request(chosen[0], "template", bound))
    assert share.part == table.workload.template
    row = table.view.object(2, table.workload.id)
    table.view.add(replace(row, envelope=encode(msgspec.structs.replace(read_envelope(row.envelope), trial=True))))
    assert key_share(table, proof.key_request(chosen[0], "template", bound)) == [], "a trial is never run"
    table.view.add(row)
    elsewhere = msgspec.structs.replace(leaf, peer=chosen[1])
    table.view.append(table.shard, 2, root_of([leaf_hash(elsewhere)]), sender=f"operator-{table.coordinator}")
    wrong = make_bound(table.shard, 2, [elsewhere], 0)
    assert key_share(table, proof.key_request(chosen[0], "template", wrong)) == []


def test_a_key_share_goes_no_further_down_the_order_than_replicas_and_refusals_need(table):
    proof, chosen = decided(table, replicas=(0, 1))
    assert len(chosen) == 4
    fourth = msgspec.structs.replace(proof.key_request(chosen[3], "resources"), place=3)
    assert len(key_share(table, fourth)) == 1, "two replicas: one node more"
    assert key_share(table, msgspec.structs.replace(fourth, place=2)) == []


@pytest.mark.parametrize(("appended", "late", "shares"), [("the leaf", False, 1), ("the leaf", True, 0), ("another", False, 0)])
def test_a_request_ahead_of_the_log_waits_for_its_leaf_for_a_while(appended, late, shares):
    table = Table(confidential=True)
    proof, chosen = decided(table)
    facts = {"object_id": table.workload.id, "generation": 1, "replica": 0, "round": table.round, "epoch": 1}
    leaf = Leaf(salt=bytes(32), transcript=bytes(32), peer=chosen[0], checked=True, **facts)
    keeper, request = keeper_of(table.local(2)), proof.key_request(chosen[0], "template", make_bound(table.shard, 1, [leaf], 0))
    assert keeper.on_key_request(table.peers[table.coordinator], request) == keeper.tick() == []
    assert keeper.waits_for_chain
    if late:
        table.clock.time_s += keeper.local.settings.offer_s + 1
        assert keeper.tick() == []
    root = root_of([leaf_hash(leaf)]) if appended == "the leaf" else bytes(32)
    table.view.append(table.shard, 1, root, sender=f"operator-{table.coordinator}")
    given = [share for fetch in keeper.tick() for share in keeper.on_content(fetch.digest, table.workload.blobs[fetch.digest])]
    assert [share.peer for share in given] == [chosen[0]] * shares
