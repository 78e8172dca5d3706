"""The coordinator of a round with sealed marks, among members and candidates that are silent, late or lying."""

import random

import pytest
from msgspec.structs import replace

from tests.unit.secrecy.placement.marks.marked_round import SPOILERS, MarkedRound, losing, marks_table
from tests.unit.secrecy.placement.simulator.doubles import DiceRandom
from veil.model.wire.codec import decode
from veil.model.wire.placement.marks import MarkAnswer, MarkBoxes, MarkKeyRequest, MarkPart, SealedRelease
from veil.model.wire.placement.rounds import Accept, Decline, Offer, ReleaseRequest
from veil.secrecy.placement import reasons
from veil.secrecy.placement.settings import DEV


def winners(run):
    return sorted(run.table.peers.index(one.leaf.peer) for one in run.round.take_accepted())


def quorums(run):
    return sorted({len(message.members) for _, _, message in run.log if isinstance(message, ReleaseRequest)})


def declining(sender, receiver, message):
    if isinstance(message, Accept):
        return Decline(round=message.round, replicas=message.offered, reason=reasons.CAPACITY_SHORT)
    return message


def test_the_marked_nodes_get_the_replicas_after_one_more_round_trip_and_no_wait():
    run = MarkedRound(fitting=(0, 1, 3), replicas=(0, 1, 2)).run()
    assert (run.round.over, run.round.failure) == (True, None)
    assert winners(run) == [0, 1, 3]
    kinds = list(dict.fromkeys(type(message) for _, _, message in run.log))
    assert kinds[kinds.index(SealedRelease) : kinds.index(Offer)] == [SealedRelease, MarkBoxes, MarkAnswer]


def test_no_box_is_handed_out_when_none_fits():
    run = MarkedRound(fitting=()).run()
    assert (run.round.failure.reason, run.round.decided) == (reasons.NO_NODE_FITS, True)
    assert run.sent_to(MarkBoxes) == {}
    assert [transcript.shown for transcript in run.kept] == [()]


def test_members_and_the_transcript_get_the_parts_of_the_offered_node_alone():
    run = MarkedRound(fitting=range(4)).run()
    (winner,) = (run.table.peers[number] for number in run.offered)
    requests = [message for _, _, message in run.log if isinstance(message, MarkKeyRequest)]
    assert {decode(part.body, MarkPart).candidate for request in requests for part in request.parts} == {winner}
    assert [[shown.candidate for shown in transcript.shown] for transcript in run.kept] == [[winner]]
    assert run.kept[0].result == b""


def test_refusals_are_named_to_nobody_and_no_offer_says_how_many_came_before():
    run = MarkedRound(fitting=range(4)).run(declining)
    refused = {run.table.peers[number] for number in run.offered}
    assert (len(refused), run.round.failure.without, run.round.failure.answers.refused) == (3, (), refused)
    assert {offer.place for offer in run.sent_to(Offer).values()} == {0}
    assert {shown.candidate for shown in run.kept[-1].shown} == refused


@pytest.mark.long(in_ci=True)
def test_the_coordinator_s_secret_orders_the_marked_nodes_not_the_lot_or_the_first_answer():
    def first(seed):
        table = marks_table()
        local = table.local(table.coordinator)
        local.random = DiceRandom(random.Random(seed))
        return MarkedRound(table, fitting=range(4), local=local).run(losing(Offer)).offered[0]

    firsts = [first(seed) for seed in range(12)]
    assert set(firsts) == {0, 1, 2, 3}
    assert [first(seed) for seed in range(12)] == firsts, "the lot is drawn anew each time"


def test_a_silent_candidate_holds_the_offers_up_for_a_short_time():
    run = MarkedRound(fitting=(3,)).run(losing(MarkAnswer, 2))
    run.wait(0.9 * DEV.marks_s)
    assert run.offered == []
    run.wait(0.2 * DEV.marks_s)
    assert winners(run) == [3]


def test_the_only_mark_is_waited_for_longer_and_asked_for_again():
    run = MarkedRound(fitting=(3,)).run(losing(MarkAnswer, 3))
    run.wait(2 * DEV.marks_s)
    assert not run.round.over
    run.meddle = lambda sender, receiver, message: message
    run.wait(DEV.marks_s / 2)
    assert winners(run) == [3]


def test_a_hidden_mark_is_reported_as_a_decision_that_nobody_showed():
    run = MarkedRound(fitting=(3,)).run(losing(MarkAnswer, 3))
    run.wait(DEV.offer_s)
    assert (run.round.decided, run.round.failure.answers.shown, run.offered) == (True, frozenset(), [])


@pytest.mark.parametrize(
    "parts",
    [
        lambda run: run.parts_of(2),
        lambda run: run.parts_of(3),
        lambda run: (run.flipped(run.parts_of(2)[0]), *run.parts_of(2)[1:]),
        lambda run: (run.flipped(run.parts_of(2)[0]), run.parts_of(2)[1]),
    ],
    ids=["its own", "another node's", "one flipped", "one flipped, one left out"],
)
def test_an_unmarked_node_gets_no_offer_whatever_it_shows(parts):
    run = MarkedRound(fitting=(3,)).run(losing(MarkAnswer))
    said, coordinator = run.sent_by(MarkAnswer), run.table.coordinator
    for number, answer in (said | {2: replace(said[2], parts=parts(run))}).items():
        run.perform(coordinator, run.deliver(number, coordinator, answer))
    assert run.offered == [3]
    assert run.round.failure is None
    assert run.round._current_reading.chosen_nodes().keys() == {run.table.peers[3]}


def test_repeated_and_late_answers_change_nothing():
    run = MarkedRound(fitting=(1, 3)).run(losing(Offer))
    for number, answer in run.sent_by(MarkAnswer).items():
        assert run.deliver(number, run.table.coordinator, answer) == []


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("way", SPOILERS)
def test_one_more_member_is_asked_when_a_member_spoils_the_only_mark(way):
    run = MarkedRound(marks_table(4), fitting=(3,))
    run.run(run.spoiling(0, (3,), SPOILERS[way](run)))
    (accepted,) = run.round.take_accepted()
    assert (accepted.leaf.peer, accepted.leaf.checked, quorums(run)) == (run.table.peers[3], True, [3, 4])
    assert accepted.proof.members == (2, 3, 4)
    assert run.round.liars == ((1,) if way == "flipped" else ())
    assert [number for number, boxes in run.sent_to(MarkBoxes).items() if len(boxes.members) == 4] == [3]


def test_a_spoilt_mark_fails_the_round_when_there_is_no_member_to_add():
    run = MarkedRound(fitting=(3,))
    run.run(run.spoiling(0, (3,), SPOILERS["flipped"](run)))
    assert (run.round.failure.reason, run.offered) == (reasons.DECRYPTION_DISPUTED, [])


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("way", SPOILERS)
def test_a_member_that_spoils_all_boxes_but_one_neither_picks_the_winner_nor_learns_that_mark(way):
    for fitting in ((1, 3), (2, 3)):
        run = MarkedRound(marks_table(4), fitting=fitting)
        run.run(run.spoiling(0, (0, 2, 3), SPOILERS[way](run)))
        assert quorums(run) == [3, 4]
        assert run.round._current_reading.chosen_nodes().keys() == {run.table.peers[number] for number in fitting}


def test_a_false_dispute_costs_one_larger_quorum():
    run = MarkedRound(marks_table(4), fitting=(3,))
    run.run(lambda sender, _, said: replace(said, disputed=True) if sender == 2 and isinstance(said, MarkAnswer) else said)
    assert (winners(run), quorums(run)) == ([3], [3, 4])


def test_the_first_quorum_s_marks_get_offers_when_the_enlarged_one_is_silent():
    run = MarkedRound(marks_table(4), fitting=(1, 3), replicas=(0, 1))
    spoiling = run.spoiling(0, (3,), SPOILERS["unreadable"](run))
    run.run(lambda *sent: None if isinstance(sent[2], ReleaseRequest) and len(sent[2].members) == 4 else spoiling(*sent))
    assert run.offered == []
    run.wait(DEV.release_s)
    assert winners(run) == [1]


def test_a_member_that_says_that_none_fits_is_found_out():
    run = MarkedRound(marks_table(4), fitting=(3,))
    run.cores[0].local.epoch.decryptor.lie_at = -1
    run.run()
    assert (winners(run), run.round.liars) == ([3], (1,))


def test_a_release_that_lacks_a_box_counts_as_none():
    run = MarkedRound(marks_table(4), fitting=(3,))
    run.run(lambda sender, _, said: replace(said, boxes=()) if sender == 0 and isinstance(said, SealedRelease) else said)
    run.wait(DEV.check_s)
    run.wait(DEV.check_s)
    assert (winners(run), run.round.silent) == ([3], {1})


def test_the_leaf_says_that_nobody_checked_when_only_two_members_are_alive():
    table = marks_table()
    table.dead.add(table.peers[2])
    run = MarkedRound(table, fitting=(3,)).run(losing(MarkAnswer, 2))
    run.wait(DEV.marks_s)
    (accepted,) = run.round.take_accepted()
    assert not accepted.leaf.checked
