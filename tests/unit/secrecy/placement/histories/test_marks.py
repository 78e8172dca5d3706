"""Whole clusters whose marks are sealed: liars learn no other node's mark, get no key, and keep no workload from its place.

:mod:`tests.unit.secrecy.placement.simulator.secrecy` watches every history of the other files, too. Here each of its invariants
has a broken twin. A failure names its seed.
"""

import pytest
from msgspec.structs import replace

from tests.unit.secrecy.placement.histories import mark_liars as liars
from tests.unit.secrecy.placement.histories.accidents import BIG
from tests.unit.secrecy.placement.histories.mark_liars import VICTIM, at, on_sending, together
from tests.unit.secrecy.placement.histories.twins import caught, cheat
from tests.unit.secrecy.placement.simulator import doubles
from tests.unit.secrecy.placement.simulator.doubles import identity_of, key_epoch_of, use_cheap_signatures
from tests.unit.secrecy.placement.simulator.invariants import opened_of
from tests.unit.secrecy.placement.simulator.nodes import HISTORIES, NODE, NoFaults, seeds
from tests.unit.secrecy.placement.simulator.world import World
from veil.base.identity import seal
from veil.model.wire.placement.marks import MarkAnswer, MarkKeyRequest
from veil.model.wire.placement.rounds import Decline, Exclusion, Exclusions, ReleaseRequest
from veil.secrecy.placement import reasons
from veil.secrecy.placement.committee import content_keys, member, releases
from veil.secrecy.placement.committee.checks import MEMBER_CHECKS, marks_are_needed
from veil.secrecy.placement.coordinator import attempts
from veil.secrecy.placement.coordinator.marks import MarkReading
from veil.secrecy.placement.rules import marks

pytestmark = pytest.mark.simulation

EVIL = 1
"""A committee member, and the coordinator of some workloads."""
EVERYBODY = range(8)
MANY = (2, 1) * 3
WIDE = {"nodes": 6, "committee": 5, "threshold": 3}
"""Enough members to name a liar."""


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


def calm(seed, customise=None, **more):
    return World(seed, sealed=True, customise=customise, faults=NoFaults(), quiet_at=0, **more)


def placed(world, until_s=40):
    """By node, how many replicas it holds once all are bound."""
    world.run(until_s=until_s, settled_s=1)
    return [len(node.live()) for node in world.nodes]


def decisions(world):
    return list(world.watch.secrecy.decisions.values())


def is_caught(match, customise=None, **more):
    return caught(lambda seed: calm(seed, customise, **more), match, until_s=12, must_settle=False) is not None


# honest nodes


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("policy", ["BinPack", "Spread"])
def test_thirty_replicas_are_placed_in_a_few_decisions(policy):
    world = calm(1, nodes=8, replicas=(30,), policy=policy)
    held = placed(world)
    assert sorted(held) == ([2, *[4] * 7] if policy == "BinPack" else [3, 3, *[4] * 6])
    assert len(decisions(world)) <= 4


def test_a_packed_workload_goes_to_the_fullest_node_and_no_other_node_is_seen():
    def nearly_full(node):
        node.capacity._total = NODE

    world = calm(1, at([VICTIM], nearly_full), replicas=(2,), capacity=BIG)
    assert placed(world)[VICTIM] == 2
    assert [one.marked for one in decisions(world)] == [{world.peers[VICTIM]}]


# broken twins of honest nodes


def releases_whole_results(monkeypatch):
    unsealed = key_epoch_of([], 2)
    monkeypatch.setattr(member, "release_of", lambda local, epoch, *rest: releases.release_of(local, unsealed, *rest))


def seals_nothing(monkeypatch):
    monkeypatch.setattr(releases, "seal", lambda peer, plain: plain)


def seals_to_one_node(monkeypatch):
    monkeypatch.setattr(releases, "seal", lambda peer, plain: seal(identity_of(EVIL).peer_id, plain))


def keeps_all_marks(monkeypatch):
    transcript = MarkReading.transcript
    monkeypatch.setattr(MarkReading, "transcript", lambda reading, offered: transcript(reading, reading.chosen_nodes()))


@pytest.mark.parametrize(
    ("break_it", "match"),
    [
        (releases_whole_results, "a part of another candidate's mark"),
        (seals_nothing, "a part of another candidate's mark"),
        (seals_to_one_node, "a part of another candidate's mark"),
        (keeps_all_marks, "a transcript holds"),
    ],
)
def test_a_mark_in_the_wrong_hands_is_found_out(monkeypatch, break_it, match):
    break_it(monkeypatch)
    assert is_caught(match, replicas=MANY)


def test_a_member_that_decrypts_an_empty_place_is_found_out(monkeypatch):
    def never_commits(node):
        node.core.candidate.on_open = lambda sender, opened, signed: []

    releases_whole_results(monkeypatch)
    assert is_caught("an empty place", at([VICTIM], never_commits))


def shows_to_all(node):
    on_sending(node, MarkAnswer, lambda peer, answer: [(one, answer) for one in node.world.peers])


def asks_all_for_keys(node):
    on_sending(node, MarkKeyRequest, lambda peer, request: [(one, request) for one in node.world.peers])


def names_a_refusal(node):
    def name(peer, request):
        round = opened_of(request.open).round
        refused = Exclusion(peer=node.world.peers[VICTIM], reason=reasons.REFUSED, round=round)
        return [(peer, replace(request, exclusions=node.core.local.sign(Exclusions(round=round, exclusions=(refused,)))))]

    on_sending(node, ReleaseRequest, name)


def refuses_aloud(node):
    liars.always_refuses(node)
    on_sending(node, Decline, lambda peer, decline: [(one, decline) for one in node.world.peers])


@pytest.mark.parametrize(
    ("broken", "match"),
    [
        (liars.always_shows, "gives its parts away"),
        (shows_to_all, "not its coordinator"),
        (asks_all_for_keys, "a node without a key"),
        (names_a_refusal, "is told of a refusal"),
        (refuses_aloud, "a node that did not make it"),
        (liars.asks_keys_for_all, "got no offer is passed on"),
        (liars.offers_to_the_unmarked, "an offer to a node that is not marked"),
    ],
)
def test_a_node_that_says_too_much_is_found_out(broken, match):
    assert is_caught(match, together(at(EVERYBODY, broken), at([VICTIM], liars.has_no_room)), replicas=MANY)


# candidates that lie

BLOCKERS = [liars.hides_its_mark, liars.keeps_silent, liars.claims_bad_parts, liars.always_refuses]


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("blocks", BLOCKERS)
def test_a_candidate_that_is_always_best_and_takes_nothing_blocks_nobody(blocks):
    liar = at([VICTIM], liars.claims_the_best, blocks)
    world = calm(0, liar, replicas=(3, 1))
    assert placed(world)[VICTIM] == 0
    assert {world.peers[VICTIM]} in [one.marked for one in decisions(world)], "it alone was marked at first"
    for seed in seeds(HISTORIES // 12):
        World(seed + BLOCKERS.index(blocks), sealed=True, customise=liar).run(until_s=200)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("policy", ["BinPack", "Spread"])
def test_nor_do_all_candidates_but_one(policy):
    world = calm(1, at(range(6), liars.claims_the_best, liars.hides_its_mark), nodes=7, replicas=(2,), policy=policy)
    assert placed(world)[6] == 2


@pytest.mark.long(in_ci=True)
def test_a_coordinator_that_never_asks_for_more_marks_would_be_blocked(monkeypatch):
    monkeypatch.setattr(attempts, "marks_for", lambda manner, replicas, steps, progress: 1)
    world = calm(0, at([VICTIM], liars.claims_the_best, liars.hides_its_mark), replicas=(1,))
    world.run(until_s=10, must_settle=False)
    assert len(decisions(world)) > 3
    assert not any(node.live() for node in world.nodes)


@pytest.mark.long(in_ci=True)
def test_a_candidate_that_shows_parts_without_a_mark_gets_no_offer(monkeypatch):
    def world(seed):
        return calm(seed, at([VICTIM], liars.has_no_room, liars.always_shows), evil=VICTIM, replicas=MANY)

    assert placed(world(0))[VICTIM] == 0
    monkeypatch.setattr(marks, "is_marked", lambda opened: True)
    assert caught(world, "not marked", until_s=12, must_settle=False) is not None


# committee members that spoil one candidate's box

SPOILERS = [liars.lies_to_one, liars.sends_junk_to_one]


def only_the_victim_has_room(spoils):
    others = [number for number in EVERYBODY if number != VICTIM]
    return together(at([EVIL], spoils), at(others, liars.has_no_room))


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("spoils", SPOILERS)
def test_with_five_members_a_candidate_wins_in_spite_of_a_spoilt_box(spoils):
    world = calm(0, only_the_victim_has_room(spoils), replicas=(2, 1, 1), **WIDE)
    assert placed(world)[VICTIM] == 4
    assert world.watch.offers.keys() == {True}
    assert any(len(nodes) == 5 for nodes in world.watch.evaluated.values()), "the quorum was enlarged for it"
    for seed in seeds(HISTORIES // 12):
        World(seed, sealed=True, customise=only_the_victim_has_room(spoils), replicas=(2, 1), **WIDE).run(until_s=200)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("spoils", SPOILERS)
def test_with_three_members_a_spoilt_box_costs_its_candidate_the_place_and_no_workload(spoils):
    world = calm(0, together(at([EVIL], spoils), at([VICTIM], liars.claims_the_best)))
    assert placed(world)[VICTIM] == 0
    assert world.watch.offers.keys() == {True}


@pytest.mark.long(in_ci=True)
def test_a_flipped_mark_makes_no_winner_of_an_unmarked_node():
    world = calm(0, together(at([EVIL], liars.lies_to_one), at([VICTIM], liars.claims_the_worst)), **WIDE)
    assert placed(world)[VICTIM] == 0
    assert any(one.lied for one in decisions(world))


# coordinators that lie


def of_evil(world):
    return [one for one in decisions(world) if one.coordinator == world.peers[EVIL]]


@pytest.mark.long(in_ci=True)
def test_swapped_boxes_open_for_nobody():
    world = calm(0, at([EVIL], liars.swaps_boxes), replicas=MANY)
    world.run(until_s=12, must_settle=False)
    assert of_evil(world)
    assert not any(one.offered or one.served for one in of_evil(world))


def fits_once(node):
    """Fits in the first round of the evil coordinator, and in none of its later ones."""
    candidate, rounds = node.core.candidate, []
    on_open = candidate.on_open

    def opened(sender, opening, signed):
        rounds.extend([opening.round] if sender == node.world.evil_peer else [])
        node.capacity.full = opening.round in rounds and opening.round != rounds[0]
        effects = on_open(sender, opening, signed)
        node.capacity.full = False
        return effects

    candidate.on_open = opened


def believe_any_mark(monkeypatch):
    monkeypatch.setattr(content_keys, "check_claim", lambda *anything: None)


def serve_everybody(monkeypatch):
    monkeypatch.setattr(content_keys, "shown_max", lambda replicas: 64)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize(
    ("cheats", "break_it", "match"),
    [
        (liars.shows_another_node_s_mark, believe_any_mark, "a key for a node that is not marked"),
        (liars.shows_another_round_s_mark, believe_any_mark, "a key for a node that is not marked"),
        (liars.asks_keys_for_all, serve_everybody, "keys for more nodes"),
    ],
)
def test_a_coordinator_gets_keys_for_no_more_than_the_marked_nodes_that_it_needs(monkeypatch, cheats, break_it, match):
    friends = together(at([EVIL], cheats, liars.offers_to_the_unmarked), at([VICTIM], fits_once))
    how = {"customise": friends, "evil": EVIL, "replicas": (1,) * 8}
    with monkeypatch.context() as patch:
        break_it(patch)
        seed = caught(lambda seed: calm(seed, **how), match, until_s=12, must_settle=False)
    assert seed is not None
    assert sum(placed(calm(seed, **how))) == 8
    for seed in seeds(HISTORIES // 12):
        World(seed, sealed=True, **how).run(until_s=25, must_settle=False)


def allows_any_marks(node):
    node.core.member._checks = [check for check in MEMBER_CHECKS if check is not marks_are_needed]


@pytest.mark.long(in_ci=True)
def test_a_coordinator_gets_no_more_marks_than_it_needs(monkeypatch):
    cheat(monkeypatch, lambda local, opened: replace(opened, circuit="default-top-4-of-4"))
    assert is_caught("more marks than", allows_any_marks, evil=EVIL, replicas=MANY)
    world = calm(0, evil=EVIL, replicas=MANY)
    world.run(until_s=12, must_settle=False)
    assert decisions(world)
    assert not of_evil(world)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("seed", range(6))
@pytest.mark.simulation
def test_histories_with_faults_settle_under_exact_marks(monkeypatch, seed):
    monkeypatch.setattr(doubles, "SEALED_SPECS", doubles.EXACT_SPECS)
    world = World(seed, sealed=True, nodes=5, replicas=(3, 1), policy=("Spread", "BinPack")[seed % 2])
    world.run()
    assert sum(len(node.journal.bindings.all()) for node in world.nodes) >= len(world.keys)
