"""Groups in whole clusters, in virtual time: all replicas start or none, and no place is held for long. A failure names its seed.

Every history is watched for a partial start and for a place held beyond the limit (:class:`GroupWorld`).
"""

from dataclasses import replace

import pytest
from msgspec import structs

from tests.unit.secrecy.placement.coordinator.apart_world import assign, workload_apart
from tests.unit.secrecy.placement.coordinator.placing_world import Unwatched
from tests.unit.secrecy.placement.histories.twins import all_ranks_act, asks_for, caught
from tests.unit.secrecy.placement.simulator.doubles import CLUSTER, FIRST_BLOCK, StaticView, identity_of, use_cheap_signatures
from tests.unit.secrecy.placement.simulator.groups import GROUP_SETTINGS, HALF, GroupWorld, group, workload
from tests.unit.secrecy.placement.simulator.nodes import HISTORIES, SMALL, NoFaults, seeds
from veil.base.types import Figures
from veil.model.wire.placement.groups import KeepPlaces
from veil.model.wire.placement.rounds import Bound
from veil.model.wire.placement_rules import Apart
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.groups import searches
from veil.secrecy.placement.effects import Append
from veil.secrecy.placement.rules.ranking import Ranking, shard_of
from veil.secrecy.placement.winner.holds import Holds

pytestmark = pytest.mark.simulation

TINY = Figures(cpu_milli=100, memory_bytes=1 << 27, disk_bytes=1 << 27, gpu_count=0)
SLOW = (2.5, 3.0)
"""Evaluations so slow that a search over four nodes outlasts a reservation."""


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


def calm(seed, *workloads, **rest):
    return GroupWorld(seed, list(workloads), faults=NoFaults(), quiet_at=0, **rest)


def with_channel(node):
    node.view.channel = True


def appends(world):
    return [row.count for row in world.chain.rows(world.chain.number)]


# all or none


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("customise", [None, with_channel])
def test_a_group_is_bound_by_one_append(customise):
    for seed in seeds(3):
        world = calm(seed, group("ranks", 4), customise=customise)
        world.run()
        assert appends(world) == [4], seed


@pytest.mark.long(in_ci=True)
def test_a_group_larger_than_a_round_is_bound_by_one_append():
    world = calm(0, group("ranks", 50, TINY))
    world.run()
    assert appends(world) == [50]


@pytest.mark.long(in_ci=True)
def test_places_are_held_for_longer_than_one_reservation():
    ranks = group("ranks", 4, policy="LowestCost")
    world = calm(1, ranks, evaluation_s=SLOW, customise=costs_differ)
    world.run()
    assert max(world.held_since.values()) - min(world.held_since.values()) > GROUP_SETTINGS.reserve_s
    assert len(world.held_since) == 4, "no place had to be found twice"


def costs_differ(node):
    """One node is marked in each decision."""
    node.core.local.traits = replace(node.core.local.traits, cost=(0, 100, 300, 600)[node.number])


@pytest.mark.long(in_ci=True)
def test_a_new_group_on_one_node_starts_as_soon_as_a_placement():
    took_s = {}
    for make in (workload, group):
        world = calm(0, workload("first", 1, TINY))
        world.run()
        one, began_s = make("ranks", 3, SMALL), world.now
        world.apply(one)
        world.until(lambda world=world, one=one: world.running(one) == 3)
        took_s[make] = world.now - began_s
    assert took_s[group] == pytest.approx(took_s[workload], abs=0.5)


@pytest.mark.long(in_ci=True)
def test_with_room_for_four_of_five_nothing_starts_until_there_is_room_for_all():
    for seed in seeds(3):
        ranks = group("ranks", 5)
        world = calm(seed, ranks)
        world.pass_s(45)
        assert not appends(world)
        assert world.held_since
        told = {(status.reason, status.message) for status in world.shown(ranks)}
        message = "5 places are needed at once, and the eligible nodes do not accept all of them"
        assert told == {(reasons.NO_ROOM_FOR_GROUP, message)}
        assert len(world.shown(ranks)) == 5
        history = world.nodes[0].reports.history
        assert set(history[history.index(reasons.NO_ROOM_FOR_GROUP) :]) == {reasons.NO_ROOM_FOR_GROUP}, "the reason is stable"
        ranks.replicas = 4
        world.apply(ranks)
        world.until(lambda world=world, ranks=ranks: world.running(ranks) == 4, seconds=8)


def test_the_places_of_a_group_that_is_deleted_are_free_at_once():
    ranks = group("ranks", 4, policy="LowestCost")
    world = calm(1, ranks, evaluation_s=SLOW, customise=costs_differ)
    world.until(lambda: len(world.places(ranks)) == 2)
    world.delete(ranks)
    world.pass_s(1)
    assert not world.places(ranks)


def test_the_places_of_a_group_that_does_not_fit_are_free_at_once():
    ranks = group("ranks", 5)
    world = calm(0, ranks)
    world.until(lambda: any(status.reason == reasons.NO_ROOM_FOR_GROUP for status in world.shown(ranks)))
    world.pass_s(0.2)
    assert world.held_since
    assert not world.places(ranks)
    assert all(node.capacity.free() == world.capacity for node in world.nodes)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("organisations", ["aaab", "aabc"])
def test_held_places_count_where_replicas_are_kept_apart(organisations):
    def set_up(node):
        node.world.watch = Unwatched()
        assign(node, organisations)
        costs_differ(node)

    ranks = workload_apart(3, Apart(by="Organisation"))
    ranks.together, ranks.policy = True, "LowestCost"
    world = calm(1, ranks, customise=set_up)
    world.pass_s(25)
    used = sorted(organisations[node.number] for key in world.keys for node in world.holders(key))
    assert used == (["a", "b", "c"] if "c" in organisations else [])
    assert used or world.shown(ranks)[0].message.startswith("3 places are needed at once")


@pytest.mark.long(in_ci=True)
def test_further_replicas_start_together_or_not_at_all():
    ranks = group("ranks", 2)
    world = calm(0, ranks)
    world.run()
    ranks.replicas = 5
    world.apply(ranks)
    world.pass_s(30)
    assert world.running(ranks) == 2
    assert {status.message[:27] for status in world.shown(ranks)[2:]} == {"3 places are needed at once"}
    ranks.replicas = 4
    world.apply(ranks)
    world.run(until_s=200)
    assert appends(world) == [2, 2]


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize(("replicas", "running"), [(6, 6), (7, 5)])
def test_the_replicas_of_a_dead_node_start_together_or_not_at_all(replicas, running):
    ranks = group("ranks", replicas, HALF)
    world = calm(0, ranks)
    world.run()
    lost = next(node for node in reversed(world.nodes) if len(node.live()) == 2)
    world.kill(lost, float("inf"))
    world.pass_s(60)
    assert world.running(ranks) == running


@pytest.mark.long(in_ci=True)
def test_a_drained_node_hands_over_replicas_of_a_group():
    for seed in seeds(3):
        calm(seed, group("ranks", 4, SMALL, policy="Spread"), drained=2).run()


def hostile(seed, **rest):
    workloads = [group("ranks", 5, HALF, confidential=seed % 4 == 0), workload("site", 2, SMALL)]
    return GroupWorld(seed, workloads, quiet_at=40, **rest)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("customise", [None, with_channel, all_ranks_act])
def test_no_partial_start_in_a_hostile_world(customise):
    for seed in seeds(HISTORIES // 12):
        hostile(seed, customise=customise).run(until_s=500)


def test_twin_that_binds_each_place_as_it_comes(monkeypatch):
    monkeypatch.setattr(searches.GroupSearches, "hold", lambda self, waiting: False)
    assert caught(lambda seed: calm(seed, group("ranks", 5)), "a partial start") is not None


# two that want the last place


def rivals():
    """Two groups of which one fits. They have different coordinators, or they would take turns."""
    view = StaticView([identity_of(number).peer_id for number in range(4)], block=FIRST_BLOCK + 10)
    ranking = Ranking(view, CLUSTER)

    def coordinator(one):
        return ranking.coordinators(shard_of(one.id), ranking.term())[0]

    first, others = (
        group("a", 3, policy="LowestCost"),
        (group("b", 3, policy="LowestLatency", namespace=f"n{n}") for n in range(20)),
    )
    return [first, next(other for other in others if coordinator(other) != coordinator(first))]


def one_runs(world):
    return sorted(world.running(one) for one in world.workloads) == [0, 3]


def contest(seed, **rest):
    return GroupWorld(seed, rivals(), done=one_runs, customise=from_both_ends, **rest)


def from_both_ends(node):
    """The cheapest node is the farthest, so the two groups meet in the middle."""
    costs_differ(node)
    node.core.local.traits = replace(node.core.local.traits, latencies_ms={"": (300, 150, 50, 0)[node.number]})


@pytest.mark.long(in_ci=True)
def test_of_two_groups_that_want_the_last_places_one_starts():
    for seed in seeds(3):
        contest(seed, faults=NoFaults(), quiet_at=0).run(until_s=300)
    for seed in seeds(HISTORIES // 12):
        contest(seed).run(until_s=500)


@pytest.mark.long(in_ci=True)
def test_twin_that_waits_for_room_and_keeps_its_places(monkeypatch):
    def keeps(self, found, reason, message):
        self._host.backlog.back_off(self._unbound_entries(found), None)
        return []

    monkeypatch.setattr(searches.GroupSearches, "_give_up", keeps)
    patient = replace(GROUP_SETTINGS, hold_s=1000.0)

    def make(seed):
        return contest(seed, faults=NoFaults(), quiet_at=0, settings=patient)

    assert caught(make, "not every replica is bound", until_s=40) is not None


@pytest.mark.long(in_ci=True)
def test_a_group_that_waits_leaves_the_room_free_most_of_the_time():
    ranks, site = group("ranks", 5), workload("site", 4)
    world, samples = calm(0, ranks), []
    for _ in range(400):
        world.pass_s(0.2)
        samples.append(bool(world.places(ranks)))
    assert 0 < sum(samples) <= len(samples) / 4
    world.apply(site)
    world.until(lambda: world.running(site) == 4, seconds=60)


@pytest.mark.long(in_ci=True)
def test_a_group_that_waits_keeps_to_its_share_of_the_hourly_limit():
    def counted(node):
        node.view.hourly = 1000
        node.view.policy = lambda policy=node.view.policy: structs.replace(policy(), replicas_per_hour=360)

    ranks = group("ranks", 5)
    limited, free = calm(0, ranks, customise=counted), calm(0, ranks)
    for world in (limited, free):
        world.pass_s(120)
    first_search = sum(at_s < min(limited.opened[ranks.id].values()) + 10 for at_s in limited.opened[ranks.id].values())
    assert len(limited.opened[ranks.id]) <= first_search + 120 * 180 / 3600 < len(free.opened[ranks.id])


# the limit


def never_ends(monkeypatch):
    """A coordinator that asks to keep its places for ever, and never binds them."""
    monkeypatch.setattr(searches.GroupSearches, "_advance", lambda self, search: [])


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("restarts", [False, True])
def test_a_winner_ends_a_place_at_the_limit_whatever_its_coordinator_asks(monkeypatch, restarts):
    never_ends(monkeypatch)
    ranks = group("ranks", 4)
    world = calm(0, ranks)
    world.until(lambda: len(world.places(ranks)) == 4)
    first, winner = set(world.held_since), next(node for node in world.nodes if node is not world.coordinator(ranks))
    world.pass_s(GROUP_SETTINGS.hold_s - 8)
    assert set(world.held_since) == first
    assert len(world.places(ranks)) == 4
    if restarts:
        winner.start()
        assert winner.capacity.free() != world.capacity, "the place is in the journal"
    world.pass_s(9)
    assert first.isdisjoint(binding.leaf for node in world.nodes for binding in node.journal.bindings.all())


@pytest.mark.long(in_ci=True)
def test_twin_whose_limit_begins_anew_with_each_request(monkeypatch):
    never_ends(monkeypatch)
    keep = Holds.on_keep

    def forgetful(self, sender, message):
        self._terms.clear()
        self.begin(message.places.round, sender)
        return keep(self, sender, message)

    monkeypatch.setattr(Holds, "on_keep", forgetful)
    assert caught(lambda seed: calm(seed, group("ranks", 4)), "longer than the limit", until_s=60) is not None


@pytest.mark.long(in_ci=True)
def test_a_search_that_takes_too_long_says_so():
    ranks = group("ranks", 4, policy="LowestCost")
    world = calm(1, ranks, evaluation_s=SLOW, customise=costs_differ, settings=replace(GROUP_SETTINGS, hold_s=10.0))
    world.until(lambda: {status.reason for status in world.shown(ranks)} == {reasons.HOLD_EXPIRED})
    world.pass_s(0.2)
    assert not world.places(ranks)
    assert not appends(world)


# when coordinators and winners die


def dying(seed, step, fallen_s):
    ranks = group("ranks", 4, HALF, policy="Spread")
    return calm(seed, ranks, nodes=5, evaluation_s=(1.2, 1.5), falls=asks_for(step), fallen_s=fallen_s, customise=slow_to_bind)


def slow_to_bind(node):
    """The first coordinator holds its places until it has asked once to keep them."""
    groups = node.core.coordinator.groups
    look = groups._advance
    groups._advance = lambda search: look(search) if node.world.now > (search.held_since_s or 0) + 1.5 else []


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("step", [KeepPlaces, Append, Bound])
@pytest.mark.parametrize("fallen_s", [0.5, 1e9])
def test_the_group_starts_although_its_coordinator_dies(step, fallen_s):
    for seed in seeds(HISTORIES // 100):
        world = dying(seed, step, fallen_s)
        world.run()
        assert world.falls is None, "it died"


@pytest.mark.long(in_ci=True)
def test_twin_whose_winners_wait_for_a_dead_coordinator(monkeypatch):
    def for_ever(node):
        slow_to_bind(node)
        holdings = node.core.holdings
        look = holdings._look_for_leaf
        holdings._look_for_leaf = lambda key, binding: look(key, binding) if holdings.reservation(key) else []

    def make(seed):
        world = dying(seed, KeepPlaces, 1e9)
        for node in world.nodes:
            for_ever(node)
        return world

    assert caught(make, "not every replica is bound", until_s=60) is not None


@pytest.mark.long(in_ci=True)
def test_a_place_on_a_node_that_dies_is_found_again_before_anything_starts(monkeypatch):
    ranks = group("ranks", 3, policy="LowestCost")
    world = calm(1, ranks, evaluation_s=SLOW, customise=costs_differ, nodes=4)
    world.until(lambda: world.places(ranks))
    (first,) = world.places(ranks)
    world.kill(world.nodes[first], float("inf"))
    world.until(lambda: world.started)
    world.pass_s(3)
    assert world.running(ranks) == 3
    assert appends(world) == [3]
