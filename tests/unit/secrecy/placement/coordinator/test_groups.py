"""The parts of a group's search: its leaves share one append, its pauses keep their bounds, its messages their senders."""

from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures
from tests.unit.secrecy.placement.simulator.groups import GROUP_SETTINGS, GroupWorld, group, trial
from tests.unit.secrecy.placement.simulator.nodes import NoFaults
from veil.model.wire.objects import REPLICAS_MAX
from veil.model.wire.placement.groups import GiveBack, KeepPlaces, RoundPlaces, TrialAnswer
from veil.model.wire.placement.rounds import Leaf
from veil.secrecy.placement.coordinator.appends import LEAVES_MAX, ShardAppends, WaitingLeaf
from veil.secrecy.placement.coordinator.groups.pauses import MARKS_GRANTED, MarkAccount, SearchCost, pause_s
from veil.secrecy.placement.coordinator.groups.searches import GroupSearches
from veil.secrecy.placement.coordinator.outcome import Accepted
from veil.secrecy.placement.log.leaves import leaf_of
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.settings import LAN


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


def calm(*workloads, **rest):
    return GroupWorld(0, list(workloads), faults=NoFaults(), quiet_at=0, **rest)


# one append


def queued(**leaves):
    """A queue with so many leaves of each workload; those of ``g`` are a group."""
    appends = ShardAppends(calm(group("ranks", 1)).nodes[0].core.local, 0)
    for name, count in leaves.items():
        same = {"salt": bytes(32), "round": bytes(16), "transcript": bytes(32), "peer": bytes(32), "epoch": 1, "checked": True}
        made = (Leaf(object_id=name.encode() * 32, generation=1, replica=replica, **same) for replica in range(count))
        appends._queue += [WaitingLeaf(Accepted(leaf, 2**40, None), 0, together=name == "g") for leaf in made]
    return appends


def test_a_group_that_does_not_fit_into_an_append_waits_whole_for_the_next():
    appends = queued(a=100, g=REPLICAS_MAX, b=100)
    assert appends.next(0)[0].count == 100
    appends.on_answer(1, "appended")
    assert appends.next(1)[0].count == LEAVES_MAX


def test_a_leaf_that_is_taken_back_takes_its_group_along():
    appends = queued(a=2, g=3)
    for waiting in appends.waiting[1:3]:
        appends.take_back(waiting.key)
    assert [key.object_id[:1] for key in appends.keys] == [b"a"]


# pauses

CHEAP = SearchCost(attempts=0, held_s=0.0, decisions=2, marks_owed=-10.0)


def test_a_group_that_held_nothing_pauses_as_any_workload():
    assert pause_s(LAN, CHEAP, 8, 0.5) == LAN.backoff_min_s
    assert pause_s(LAN, replace(CHEAP, attempts=30), 8, 0.5) == LAN.backoff_max_s


def test_a_search_of_more_decisions_is_repeated_less_often():
    assert pause_s(LAN, replace(CHEAP, attempts=30, decisions=6), 8, 0.5) == 3 * LAN.backoff_max_s


def test_chance_moves_two_groups_apart_by_more_than_a_search_takes():
    earliest, latest = (pause_s(LAN, replace(CHEAP, held_s=20.0), 8, chance) for chance in (0.0, 1.0))
    assert (earliest, latest) == (60.0, 120.0)


@pytest.mark.parametrize("marks", [3, 40])
def test_in_a_week_a_group_takes_its_grant_and_half_of_the_hourly_limit(marks):
    account, now_s, searches = MarkAccount(MARKS_GRANTED, 0.0), 0.0, 0
    while now_s < 168 * 3600:
        account.spend(marks, 8, now_s)
        now_s += pause_s(LAN, replace(CHEAP, attempts=min(searches, 30), marks_owed=-account.left), 8, 0.0)
        searches += 1
    assert 4 * 168 <= searches * marks <= MARKS_GRANTED + 4 * 168 + marks


# who is heard


@pytest.fixture
def holding(monkeypatch):
    """A world whose coordinator holds all four places, a winner, and its place."""
    monkeypatch.setattr(GroupSearches, "_advance", lambda self, search: [])
    ranks = group("ranks", 4)
    world = calm(ranks)
    world.until(lambda: len(world.places(ranks)) == 4)
    coordinator = world.coordinator(ranks)
    winner, other = [node for node in world.nodes if node is not coordinator][:2]
    leaf = leaf_of(winner.journal.bindings.all()[0].leaf)
    places = RoundPlaces(object_id=ranks.id, generation=1, round=leaf.round, replicas=(leaf.replica,))
    world.clock.time_s += 2
    return coordinator.peer, other.peer, winner, places


def test_only_its_coordinator_has_a_place_kept_or_given_back(holding):
    coordinator, other, winner, places = holding
    holds, before = winner.core.candidate.holds, winner.journal.bindings.all()
    assert holds.on_keep(other, KeepPlaces(places=places, until_s=2**40)) == []
    assert holds.on_give_back(other, GiveBack(places=places)) == []
    assert winner.journal.bindings.all() == before
    holds.on_give_back(coordinator, GiveBack(places=places))
    assert winner.journal.bindings.all() == []


def test_a_request_prolongs_a_place_by_one_reservation_at_most_and_an_old_one_not_at_all(holding):
    coordinator, _, winner, places = holding
    holds, (before,) = winner.core.candidate.holds, winner.journal.bindings.all()
    holds.on_keep(coordinator, KeepPlaces(places=places, until_s=before.expires_s - 1))
    assert winner.journal.bindings.all() == [before]
    holds.on_keep(coordinator, KeepPlaces(places=places, until_s=2**40))
    assert winner.journal.bindings.all()[0].expires_s == winner.core.local.wall_s() + GROUP_SETTINGS.reserve_s


def test_an_answer_counts_only_for_a_trial_and_from_its_coordinators_and_homes():
    question, ranks = trial("fits", 2), group("ranks", 2)
    world = calm(question, ranks, nodes=6)
    home = world.nodes[0].core
    parties = home.local.ranking.coordinators(shard_of(question.id), home.local.ranking.term())
    stranger = next(peer for peer in world.peers[1:] if peer not in parties)
    for one, sender, counts in ((question, stranger, False), (ranks, parties[0], False), (question, parties[0], True)):
        answer = TrialAnswer(object_id=one.id, generation=1, replicas=2, places=2, reason="", message="", at_s=1)
        home.trials.on_answer(sender, answer)
        assert (world.found(one) == 2) == counts
