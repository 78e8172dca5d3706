"""One round as its coordinator runs it, from the opening to an acceptance or the end."""

import logging

import msgspec
import pytest

from tests.unit.secrecy.placement.coordinator.opened_round import Opened, accept_of, offers
from tests.unit.secrecy.placement.simulator.doubles import key_epoch_of
from tests.unit.secrecy.placement.simulator.table import SMALL
from veil.base.monitoring import metrics
from veil.model.wire.placement.rounds import Decline, Exclusion, KeyRequest, MissingContents, Offer, Over, Withheld
from veil.model.wire.placement.silence import UnansweredRequest
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.outcome import RoundFailure
from veil.secrecy.placement.rules.decision import candidates_in_order
from veil.secrecy.placement.rules.draws import places_of
from veil.secrecy.placement.rules.policies import SPREAD


def test_winners_come_in_the_beacon_s_order_and_not_at_all_when_none_fits(table):
    opened = table.opened()
    epoch, places = table.key_epoch, places_of(opened, {})
    assert candidates_in_order(epoch, opened, places, [1, 0, 1, 0, 0]) == [opened.candidates[0], opened.candidates[2]]
    assert candidates_in_order(epoch, opened, places, [1, 1, 1, 1, 1]) == []
    assert candidates_in_order(epoch, opened, places, []) == []


def decline_of(table, *replicas):
    return Decline(round=table.round, replicas=replicas, reason=reasons.CAPACITY_SHORT)


def test_a_round_offers_to_the_first_winner_and_asks_for_its_keys(table):
    opened = Opened(table)
    sent = opened.release(opened.commit_all())
    (offer,) = [(peer, body) for peer, body in sent if isinstance(body, Offer)]
    keys = [body for _, body in sent if isinstance(body, KeyRequest)]
    assert len(keys) == 3
    assert {key.winner for key in keys} == {offer[0]}
    assert offer[1].checked
    opened.answer(offer[0], accept_of(table, 0))
    (accepted,) = opened.round.take_accepted()
    assert accepted.leaf.peer == offer[0]
    assert accepted.leaf.checked
    assert opened.round.over
    assert opened.round.failure is None


def ended(outcome):
    return metrics.REGISTRY.get_sample_value("veil_rounds_total", {"role": "coordinator", "outcome": outcome}) or 0


def test_how_a_round_ended_is_counted_once(table):
    placed, empty, void = ended("Placed"), ended("NoCandidates"), ended("Abandoned")
    opened = Opened(table)
    ((winner, _),) = offers(opened.release(opened.commit_all()))
    assert ended("Placed") == placed
    opened.answer(winner, accept_of(table, 0))
    opened.round.end()
    assert ended("Placed") == placed + 1
    assert (opened.round.summary.outcome, list(opened.round.summary.steps_ms)) == ("Placed", ["committed", "decided", "accepted"])
    other = Opened(table)
    table.clock.time_s += 60
    other.round.tick()
    other.round.tick()
    assert ended("NoCandidates") == empty + 1
    assert (other.round.summary.outcome, other.round.summary.message) == ("NoCandidates", "no candidate sent a commitment")
    Opened(table).round.end()
    assert ended("Abandoned") == void + 1


def test_a_refusal_moves_to_the_next_and_after_three_the_round_is_over(table):
    opened = Opened(table)
    sent = opened.release(opened.commit_all())
    refused = []
    while not opened.round.over:
        ((winner, _),) = offers(sent)
        refused.append(winner)
        sent = opened.take(opened.answer(winner, decline_of(table, 0)))
    assert len(refused) == 3
    without = tuple(
        Exclusion(peer=peer, reason=reasons.REFUSED, round=table.round, word=table.signed(number, decline_of(table, 0)))
        for peer, number in sorted((peer, table.peers.index(peer)) for peer in refused)
    )
    assert opened.round.failure == RoundFailure(reasons.CAPACITY_SHORT, "the chosen nodes did not accept it", without=without)


def test_what_a_node_does_not_take_goes_to_the_next(table):
    opened = Opened(table, replicas=(0, 1, 2))
    ((first, _),) = offers(opened.release(opened.commit_all()))
    sent = opened.take(opened.answer(first, accept_of(table, 0, 2, offered=(0, 1, 2))))
    ((second, replicas),) = offers(sent)
    assert second != first
    assert replicas == (1,)
    opened.answer(second, accept_of(table, 1))
    assert [(one.leaf.replica, one.leaf.peer) for one in opened.round.take_accepted()] == [(0, first), (2, first), (1, second)]
    assert opened.round.over


def test_a_spread_workload_is_offered_to_all_at_once(table):
    opened = Opened(table, replicas=(0, 1, 2), manner=SPREAD)
    made = offers(opened.release(opened.commit_all()))
    assert [replicas for _, replicas in made] == [(0,), (1,), (2,)]
    assert len({peer for peer, _ in made}) == 3


def test_a_withdrawn_replica_is_not_appended_and_the_last_one_ends_the_round(table):
    opened = Opened(table, replicas=(0, 1))
    ((first, _),) = offers(opened.release(opened.commit_all()))
    opened.round.withdraw(opened.round.open.key_of(1))
    opened.answer(first, accept_of(table, 0, 1))
    assert [one.leaf.replica for one in opened.round.take_accepted()] == [0]
    alone = Opened(table)
    alone.round.withdraw(alone.round.open.key_of(0))
    assert alone.round.over


def test_an_acceptance_by_another_than_the_one_offered_is_nothing(table):
    opened = Opened(table)
    ((winner, _),) = offers(opened.release(opened.commit_all()))
    other = next(peer for peer in table.peers if peer != winner)
    opened.answer(other, accept_of(table, 0))
    opened.answer(winner, accept_of(table, 1))
    wrong = msgspec.structs.replace(accept_of(table, 0), salts=(b"s" * 32, b"t" * 32))
    opened.answer(winner, wrong)
    assert opened.round.take_accepted() == []
    assert not opened.round.over


def test_a_round_waits_for_the_member_that_checks_for_as_long_as_that_one_may_take(table):
    opened = Opened(table)
    requests = opened.commit_all()
    assert len(requests) == 3
    opened.release(requests[:2])
    table.clock.time_s += opened.local.settings.release_s - 0.1
    assert [type(body) for _, body in opened.take(opened.round.tick())] == [UnansweredRequest] * 2
    (offer,) = [body for _, body in opened.release(requests[2:]) if isinstance(body, Offer)]
    assert offer.checked


def test_a_decision_that_nobody_checks_is_none_while_somebody_could(table):
    opened = Opened(table)
    opened.release(opened.commit_all()[:2])
    table.clock.time_s += opened.local.settings.release_s
    assert offers(opened.take(opened.round.tick())) == []
    assert opened.round.failure.reason == reasons.COMMITTEE_BUSY


def test_without_the_member_that_checks_the_decision_goes_on_unchecked(table):
    opened = Opened(table)
    opened.release(opened.commit_all()[:2])
    table.dead.add(table.peers[2])
    table.clock.time_s += opened.local.settings.check_s
    ((winner, _),) = offers(opened.take(opened.round.tick()))
    opened.answer(winner, accept_of(table, 0))
    (accepted,) = opened.round.take_accepted()
    assert not accepted.leaf.checked
    assert opened.round.silent == {3}


@pytest.mark.parametrize(("gone", "reason"), [(True, reasons.QUORUM_MISSING), (False, reasons.COMMITTEE_BUSY)])
def test_too_few_answers_end_the_round(table, gone, reason):
    opened = Opened(table)
    requests = opened.commit_all()
    opened.release([one for one in requests if one[0] == opened.local.peer])
    others = [peer for peer in table.peers[:3] if peer != opened.local.peer]
    table.dead |= set(others) if gone else set()
    table.clock.time_s += 60
    sent = opened.take(opened.round.tick())
    assert opened.round.failure.reason == reason
    assert not opened.round.failure.turned_away, "it may have cost a decision"
    assert opened.round.silent == {table.peers.index(peer) + 1 for peer in others}
    assert sent == [(peer, Over(round=table.round)) for peer in others], "nobody waits for them any more"


def busy(opened, number):
    """What the coordinator sends once that member has said that it has too much to do."""
    withheld = Withheld(round=opened.table.round, reason=reasons.COMMITTEE_BUSY)
    return opened.take(opened.round.on_withheld(opened.table.peers[number], withheld, opened.table.signed(number, withheld)))


def test_a_busy_committee_ends_the_round_before_anybody_works_for_it(table):
    opened = Opened(table)
    opened.commit_all()
    assert busy(opened, 0) == []
    assert busy(opened, 2) == [(table.peers[1], Over(round=table.round))]
    assert opened.round.failure.turned_away


def test_one_member_that_is_behind_is_asked_again_when_another_has_evaluated(table):
    opened = Opened(table)
    requests = opened.commit_all()
    assert busy(opened, 2) == []
    ((peer, again),) = opened.release(requests[:1])
    assert peer == table.peers[2]
    assert (again.members, again.evaluation != b"") == (requests[0][1].members, True)
    assert opened.release(requests[1:2]) == [], "it waits for the third, which checks"
    (offer,) = [body for _, body in opened.release([(peer, again)]) if isinstance(body, Offer)]
    assert offer.checked


def test_a_member_that_is_always_busy_leaves_the_decision_unchecked(table):
    """It is asked twice; then another attempt follows."""
    opened = Opened(table)
    requests = opened.commit_all()
    busy(opened, 2)
    opened.release(requests[:1])
    assert busy(opened, 2) == [], "asked twice, and not a third time"
    assert offers(opened.release(requests[1:2])) == []
    assert opened.round.failure.reason == reasons.COMMITTEE_BUSY


def test_a_member_whose_answer_is_not_needed_any_more_hears_so(table):
    opened = Opened(table)
    opened.release(opened.commit_all()[:2])
    table.dead.add(table.peers[2])
    table.clock.time_s += opened.local.settings.check_s
    assert (table.peers[2], Over(round=table.round)) in opened.take(opened.round.tick())


def test_a_round_without_replicas_lets_its_members_go(table):
    opened = Opened(table)
    opened.commit_all()
    sent = opened.take(opened.round.withdraw(opened.round.open.key_of(0)))
    assert sent == [(peer, Over(round=table.round)) for peer in table.peers[:3]]


def test_two_members_that_are_left_decide_unchecked(table):
    table.dead.add(table.peers[2])
    opened = Opened(table, members=(1, 2))
    ((_, offer),) = [(peer, body) for peer, body in opened.release(opened.commit_all()) if isinstance(body, Offer)]
    assert not offer.checked


def test_members_are_asked_for_the_keys_of_an_unchecked_decision_until_they_see_who_is_gone(table):
    table.dead.add(table.peers[2])
    opened = Opened(table, members=(1, 2))
    sent = opened.release(opened.commit_all())
    keys = [one for one in sent if isinstance(one[1], KeyRequest)]
    assert len(keys) == 2
    assert opened.take(opened.round.tick()) == []
    table.clock.time_s += opened.local.settings.offer_s / 4
    assert opened.take(opened.round.tick()) == keys
    assert opened.take(opened.round.tick()) == []


def test_a_lie_at_two_of_three_places_nothing(table):
    opened = Opened(table)
    opened.release(opened.commit_all(), lie_of={1: 0})
    assert opened.round.failure.reason == reasons.DECRYPTION_DISPUTED
    assert opened.round.take_accepted() == []
    (transcript,) = opened.kept
    assert len(transcript.partials) == 3, "the wrong one among them, for whoever finds out whose it is"


def test_a_malformed_partial_counts_as_none(table):
    opened = Opened(table)
    requests = opened.commit_all()
    assert offers(opened.release(requests, spoil={2})) == []
    assert opened.round.failure.reason == reasons.DECRYPTION_DISPUTED


def test_a_member_that_evaluates_differently_does_not_count(table):
    opened = Opened(table)
    assert offers(opened.release(opened.commit_all(), other_class={3})) == []
    assert opened.round.failure.reason == reasons.EVALUATION_DIFFERS


def test_who_did_not_deliver_is_left_out_of_the_next_round(table):
    opened = Opened(table)
    opened.commit_all()
    withheld = Withheld(round=table.round, reason=reasons.TELEMETRY_MISSING, peers=(table.peers[3],))
    for number in range(3):
        opened.round.on_withheld(table.peers[number], withheld, table.signed(number, withheld))
    (why,) = opened.round.failure.without
    assert (why.peer, why.reason, why.round) == (table.peers[3], reasons.TELEMETRY_MISSING, table.round)
    assert why.word == table.signed(0, withheld), "in the first member's words"


@pytest.mark.parametrize("committee", [3, 4])
def test_where_one_member_withholds_another_checks(table, committee):
    table.key_epoch = key_epoch_of(table.peers[:committee], 2)
    opened = Opened(table, members=range(1, committee + 1))
    requests = opened.commit_all()
    withheld = Withheld(round=table.round, reason=reasons.TELEMETRY_MISSING, peers=(table.peers[3],))
    opened.round.on_withheld(table.peers[0], withheld, table.signed(0, withheld))
    larger = opened.release(requests[1:])
    if committee == 3:
        assert [why.peer for why in opened.round.failure.without] == [table.peers[3]]
        return
    assert [peer for peer, _ in larger] == table.peers
    opened.round.on_withheld(table.peers[0], withheld, table.signed(0, withheld))
    (offer,) = [body for _, body in opened.release(larger[1:]) if isinstance(body, Offer)]
    assert offer.checked


def test_a_round_without_commitments_is_over(table):
    opened = Opened(table)
    table.clock.time_s += opened.local.settings.commit_s / 2
    looked = opened.take(opened.round.tick())
    assert [(peer, type(body), body.peers) for peer, body in looked] == [
        (table.peers[number], MissingContents, opened.opened.candidates) for number in range(3)
    ]
    assert opened.round.tick() == [], "they are asked once"
    table.clock.time_s += 60
    opened.round.tick()
    assert opened.round.failure.reason == reasons.NO_CANDIDATES


def test_no_log_line_has_a_figure(table, caplog):
    caplog.set_level(logging.DEBUG)
    opened = Opened(table)
    opened.release(opened.commit_all())
    figures = [str(value) for value in (SMALL.cpu_milli, SMALL.memory_bytes, 2000, 8 << 30, 64 << 30)]
    assert not any(figure in record.getMessage() for record in caplog.records for figure in figures)
