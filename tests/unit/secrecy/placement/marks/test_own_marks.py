"""A candidate opens its own mark: what it shows, what it keeps to itself, and which offers it takes."""

import pytest
from msgspec.structs import replace

from tests.unit.secrecy.placement.committee.key_requests import key_share
from tests.unit.secrecy.placement.marks.marked_round import SPOILERS, MarkedRound, losing
from tests.unit.secrecy.placement.simulator.table import body_of
from veil.model.wire.codec import encode
from veil.model.wire.placement.marks import MarkAnswer, MarkBoxes
from veil.model.wire.placement.rounds import Accept, Decline, Offer, ReleaseRequest
from veil.secrecy.placement.coordinator.proofs import MarkProof

MARKED, UNMARKED = 3, 2


@pytest.fixture
def run():
    """A round whose boxes have not reached any candidate."""
    return MarkedRound(fitting=(MARKED,)).run(losing(MarkBoxes))


def answers(run, number, *, sender=None, **changes):
    boxes = replace(run.sent_to(MarkBoxes)[number], **changes)
    return [body_of(effect) for effect in run.deliver(run.table.coordinator if sender is None else sender, number, boxes)]


def test_all_answer_at_one_length_and_only_the_marked_give_parts():
    said = MarkedRound(fitting=(1, 3)).run().sent_by(MarkAnswer)
    assert {number: len(answer.parts) for number, answer in said.items()} == {0: 0, 1: 3, 2: 0, 3: 3}
    assert not any(answer.disputed for answer in said.values())
    assert len({len(encode(answer)) for answer in said.values()}) == 1


def test_a_marked_node_that_has_become_full_answers_as_an_unmarked_one_and_stays_with_that(run):
    run.capacities[MARKED].full = True
    assert answers(run, MARKED) == answers(run, UNMARKED)
    run.capacities[MARKED].full = False
    assert answers(run, MARKED) == answers(run, UNMARKED)


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("way", SPOILERS)
def test_spoilt_boxes_are_disputed_in_the_same_words_whatever_the_mark(way):
    run = MarkedRound(fitting=(MARKED,))
    said = run.run(run.spoiling(0, (MARKED, UNMARKED), SPOILERS[way](run))).sent_by(MarkAnswer)
    assert said[MARKED] == said[UNMARKED]
    assert (said[MARKED].disputed, said[MARKED].parts) == (True, ())
    assert not said[1].disputed


def test_the_boxes_of_another_candidate_open_nothing(run):
    (answer,) = answers(run, UNMARKED, boxes=tuple(run.boxed(UNMARKED, part) for part in run.parts_of(MARKED)))
    assert (answer.disputed, answer.parts) == (True, ())


@pytest.mark.parametrize("number", [MARKED, UNMARKED])
def test_a_coordinator_in_the_committee_cannot_probe_a_mark_with_too_few_boxes(run, number):
    own, other, _ = run.parts_of(number)
    assert answers(run, number, boxes=(run.boxed(number, run.flipped(own)), run.boxed(number, other))) == []


def test_an_unchecked_mark_is_shown_once_the_candidate_sees_that_no_member_can_check(run):
    two = run.sent_to(MarkBoxes)[MARKED].boxes[:2]
    assert answers(run, MARKED, boxes=two) == []
    run.table.dead.add(run.table.peers[2])
    assert [len(answer.parts) for answer in answers(run, MARKED, boxes=two)] == [2]


def test_boxes_count_only_from_the_coordinator_and_while_the_round_lasts(run):
    assert answers(run, MARKED, sender=run.table.ranks[1]) == []
    run.table.clock.time_s += 46
    assert answers(run, MARKED) == []


def test_a_candidate_answers_two_quorums_of_a_round_and_no_third(run):
    assert [len(answers(run, MARKED, members=members)) for members in ((1, 2, 3), (1, 2, 3, 4), (1, 2, 4))] == [1, 1, 0]


def test_a_node_that_restarted_after_its_commitment_still_shows_its_mark(run):
    run.cores[MARKED] = run.started(MARKED)
    assert [len(answer.parts) for answer in answers(run, MARKED)] == [3]


def offered(run, **changes):
    """Returns the kinds of answer of the marked node to an offer whose keys it has."""
    boxes, coordinator = run.sent_to(MarkBoxes)[MARKED], run.table.coordinator
    offer = replace(Offer(open=boxes.open, transcript=boxes.transcript, place=0, replicas=(0,), checked=True), **changes)
    run.perform(MARKED, run.deliver(coordinator, MARKED, offer))
    proof = MarkProof(boxes.open, run.sent_to(ReleaseRequest)[0].inputs, (), run.parts_of(MARKED), boxes.evaluation)
    request = proof.key_request(run.table.peers[MARKED], "resources")
    shares = [share for number in (0, 1) for _, share in key_share(run.table, request, number=number)]
    return [type(body_of(effect)) for share in shares for effect in run.deliver(share.member - 1, MARKED, share)]


def test_an_offer_is_taken_for_the_mark_that_was_shown(run):
    answers(run, MARKED)
    assert offered(run) == [Accept]


def test_an_offer_is_declined_without_a_mark_even_with_the_keys(run):
    assert offered(run) == [Decline]


@pytest.mark.parametrize("changes", [{"transcript": bytes(32)}, {"checked": False}])
def test_an_offer_that_misstates_the_decision_is_declined(run, changes):
    answers(run, MARKED)
    assert offered(run, **changes) == [Decline]
