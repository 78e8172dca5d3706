"""The counts that keep replicas apart, and what a committee member accepts of a round that leaves out whole domains."""

import random
from collections import Counter
from dataclasses import replace

import pytest
from msgspec import structs

from tests.unit.secrecy.placement.simulator import doubles
from tests.unit.secrecy.placement.simulator.doubles import node_row
from tests.unit.secrecy.placement.simulator.drawn import DrawnTable
from tests.unit.secrecy.placement.simulator.table import Asked
from veil.model.wire.codec import encode
from veil.model.wire.objects import read_envelope
from veil.model.wire.placement.rounds import Exclusion, Release
from veil.model.wire.placement_rules import Apart
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.offers import OffersApart
from veil.secrecy.placement.rules.apart import NodeShare, Tally, excluded_nodes
from veil.secrecy.placement.rules.decision import shown_max
from veil.secrecy.placement.rules.draws import CandidateDraws
from veil.secrecy.placement.rules.eligibility import circuit_of, find_workload
from veil.secrecy.placement.rules.policies import SPREAD


def rows_of(organisations):
    return [node_row(number, number.to_bytes(32, "big"), origin=name) for number, name in enumerate(organisations)]


def test_one_exclusion_stands_for_an_organisation_of_any_size_and_does_not_show_the_holder():
    rows = rows_of("a" * 500 + "bb")
    able = {row.peer for row in rows}
    named = [Tally.of([Apart(by="Organisation")], rows, able, {rows[holder].peer: 1}).exclusions(able) for holder in (7, 499)]
    assert named[0] == named[1] == [Exclusion(peer=rows[0].peer, reason=reasons.ORGANISATION_SERVED)]
    assert able - excluded_nodes(rows, able, named[0]) == {rows[500].peer, rows[501].peer}


def test_a_replica_on_a_cordoned_node_counts_for_its_organisation():
    rows = rows_of("aab")
    tally = Tally.of([Apart(by="Organisation")], rows, {rows[1].peer, rows[2].peer}, {rows[0].peer: 1})
    assert tally.left_out == {rows[1].peer}


@pytest.mark.parametrize(("place", "is_stranger", "offered"), [(1, True, True), (2, True, False), (7, False, True)])
def test_a_stranger_that_is_alone_in_its_organisation_gets_an_offer_only_by_the_lot(place, is_stranger, offered):
    rows = rows_of("a" * place + "b" + "a" * (7 - place))
    peers = [row.peer for row in rows]
    tally = Tally.of([Apart(by="Organisation")], rows, peers, {}, peers if is_stranger else ())
    assert (peers[place] in dict(OffersApart(peers, (0, 1), SPREAD, (), tally).next())) is offered


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("seed", range(200))
def test_offers_keep_the_skew_in_any_order_of_answers(seed):
    dice = random.Random(seed)
    rows = rows_of([dice.choice("abcd") for _ in range(dice.randint(2, 12))])
    peers, skew, replicas = [row.peer for row in rows], dice.randint(1, 3), dice.randint(1, 12)
    room, organisation = {peer: dice.randint(0, 4) for peer in peers}, {row.peer: row.organisation for row in rows}
    tally = Tally.of([Apart(by="Organisation", max_skew=skew)], rows, peers, {})
    offers, counts, asked = OffersApart(peers, range(replicas), SPREAD, (), tally), Counter(), set()
    unanswered = offers.next()
    while unanswered:
        peer, offered = unanswered.pop(dice.randrange(len(unanswered)))
        offers.note_answer(peer, accepted := offered[: room[peer]])
        room[peer] -= len(accepted)
        counts[organisation[peer]] += len(accepted)
        asked.add(peer)
        assert max(counts.values()) - min(counts[name] for name in organisation.values()) <= skew
        unanswered += offers.next()
    assert (offers.is_over, len(offers.unplaced), len(asked) <= shown_max(replicas)) == (True, replicas - counts.total(), True)


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("seed", range(100))
def test_a_node_never_forbids_what_the_coordinator_allows(seed):
    dice = random.Random(seed)
    rows, rules = rows_of("a" * dice.randint(2, 5)), [Apart(by="Node", max_skew=dice.randint(0, 3))]
    held = {row.peer: dice.randint(0, 4) for row in rows}
    barred, average = Tally.of(rules, rows, held, held).barred_nodes({}, {}), sum(held.values()) // len(rows)
    assert {peer for peer in held if NodeShare(rules, held[peer], average).is_exceeded} <= barred


# what members accept


def answer_to(table, exclusions, candidates, **more):
    """Returns a member's answer to a round that asks only these nodes."""
    opened, found = table.opened(**more), find_workload(table.view, table.workload.id)
    circuit, asked = circuit_of(table.key_epoch, opened.circuit), [table.peers[number] for number in candidates]
    listed = CandidateDraws(view=table.view, workload=found, term=table.term, able=asked, places=circuit.candidates).candidates(0)
    member = Asked(table)
    request = table.request(candidates=listed, excluded=tuple(one.peer for one in exclusions), exclusions=exclusions, **more)
    member.give_telemetry()
    reply = member.ask(request) or member.wait(10)
    return "Released" if isinstance(reply, Release) else reply.reason


def table_of(organisations, *rules, replicas=3):
    table = DrawnTable(replicas=replicas)
    table.view.node_rows = [replace(row, origin=name) for row, name in zip(table.view.node_rows, organisations, strict=True)]
    row = table.workload.rows()[0]
    table.view.add(replace(row, envelope=encode(structs.replace(read_envelope(row.envelope), apart=rules))))
    return table


def served(table, *numbers):
    return tuple(Exclusion(peer=table.peers[number], reason=reasons.ORGANISATION_SERVED) for number in numbers)


@pytest.mark.parametrize(
    ("by", "replicas", "named", "candidates", "answer"),
    [
        ("Organisation", 3, (0,), (2, 3), "Released"),
        ("Organisation", 3, (0, 2), (3,), "Released"),
        ("Organisation", 2, (0, 2), (3,), reasons.EXCLUSION_UNFOUNDED),
        ("Organisation", 3, (0,), (1, 2, 3), reasons.CANDIDATES_WRONG),
        ("Organisation", 3, (0,), (3,), reasons.CANDIDATE_OMITTED),
        ("Region", 3, (0,), (2, 3), reasons.EXCLUSION_UNFOUNDED),
    ],
)
def test_a_member_accepts_whole_organisations_as_far_as_replicas_can_have_served_them(by, replicas, named, candidates, answer):
    table = table_of("aabc", Apart(by=by), replicas=replicas)
    assert answer_to(table, served(table, *named), candidates) == answer


def test_a_circuit_with_few_places_is_no_excuse_for_asking_few_nodes(monkeypatch):
    small = CircuitSpec("default", "choose", 2)
    monkeypatch.setattr(doubles, "SPECS", [*doubles.SPECS, small])
    monkeypatch.setitem(doubles.CIRCUITS, small.name, small)
    table = table_of("aabc", Apart(by="Organisation"))
    table.view.fewest = 3
    assert answer_to(table, served(table, 0), (2, 3), circuit=small.name) == reasons.FEW_CANDIDATES
    table.view.fewest = 2
    assert answer_to(table, served(table, 0), (2, 3), circuit=small.name) == "Released"
