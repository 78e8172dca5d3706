"""Where marks are sealed, follow-up decisions place many replicas as one decision with an order does."""

from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.coordinator.placing_world import PlacingWorld, room_for, use_circuits_for_16
from tests.unit.secrecy.placement.simulator import world as simulated
from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import SETTINGS
from veil.errors import StorageUnavailable
from veil.secrecy.placement import reasons
from veil.secrecy.placement.committee import releases
from veil.secrecy.placement.coordinator.offers import Handout
from veil.secrecy.placement.rules.mark_counts import PlacementProgress
from veil.secrecy.placement.rules.policies import POLICIES, SPREAD, Traits

NO_FAILURE = {reasons.PLACING, reasons.APPENDING, reasons.LISTENING, reasons.STARTING, reasons.WAITING_FOR_FINALITY, ""}
UNLIKE = {number: Traits(cost=(0, 100, 250, 500, 900)[number % 5], priority=number % 3) for number in range(20)}
NEARLY_FULL = [1, 0, 4, 2, 0, 3, 1, 5, 2, 0, 1, 4, 2, 1, 3, 2]
ROOMS = {"3 empty": [40] * 3, "3 nearly full": [3, 9, 18], "16 empty": [8] * 16, "16 nearly full": NEARLY_FULL}


@pytest.fixture
def world_of(monkeypatch):
    use_cheap_signatures(monkeypatch)
    use_circuits_for_16(monkeypatch)
    worlds = []

    def make(*arguments, **more):
        worlds.append(PlacingWorld(*arguments, **more))
        return worlds[-1]

    yield make
    for world in worlds:
        world.close()


def lies(node):
    """It says that it is the best node, whatever it did before."""
    node.core.candidate._score = lambda *arguments: 0.0


def always_refuses(node):
    lies(node)
    node.capacity.reserve = lambda *arguments: False


def hides(node):
    lies(node)
    node.core.candidate._is_willing = lambda *arguments: False


def lacks_a_device(node):
    node.core.local.traits = Traits(cost=0, gives=lambda workload, needs: False)


def gets_no_keys(node):
    node.core.candidate.on_key_share = lambda sender, share: []


def has_a_full_disk(node):
    def put(binding):
        raise StorageUnavailable("the disk is full", hint="make room")

    node.journal.bindings.put = put


@pytest.mark.parametrize("rooms", ROOMS)
@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.simulation
def test_thirty_replicas_are_placed_in_few_decisions_and_cost_what_an_order_costs(world_of, policy, rooms):
    world = world_of(ROOMS[rooms], 30, policy=policy, traits=UNLIKE)
    assert sum(world.placed()) == 30
    assert len(world.marks) <= (8 if rooms == "16 nearly full" else 5)
    assert world.counted == (31, 0)
    assert world.reasons <= NO_FAILURE


@pytest.mark.parametrize("policy", ["Spread", "PriorityRoundRobin"])
@pytest.mark.parametrize(("nodes", "replicas"), [(3, 2), (3, 30), (16, 12), (16, 30)])
@pytest.mark.simulation
def test_spreading_gives_each_node_one_in_turn(world_of, policy, nodes, replicas):
    placed = world_of([40] * nodes, replicas, policy=policy, traits=UNLIKE).placed()
    assert (sum(placed), max(placed) - min(placed) <= 1) == (replicas, True)


@pytest.mark.long(in_ci=True)
def test_a_node_that_had_its_turn_steps_back_for_those_of_a_worse_priority(world_of):
    traits = {number: Traits(priority=0 if number < 5 else 2) for number in range(8)}
    world = world_of([8] * 8, 7, policy="PriorityRoundRobin", traits=traits)
    placed = world.placed()
    assert (placed[:5], sorted(placed[5:]), world.marks) == ([1] * 5, [0, 1, 1], [5, 2])
    world.run(settled_s=0.0)
    assert (world.held, world.marks) == (placed, [5, 2])
    noted = [one.outcome for node in world.nodes for one in node.core.coordinator.rounds.history.rounds_of(world.workloads[0].id)]
    assert noted == ["Placed", "Placed"]


def test_nodes_that_had_no_turn_yet_get_the_first_offers():
    handout = Handout(SPREAD, PlacementProgress(taken={b"a": 1}), marks=2)
    assert handout.offers([b"a", b"b", b"c"], [1, 2]).next() == [(b"b", (1,)), (b"c", (2,))]


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("fitting", [6, 7, 8])
def test_exact_marks_give_no_node_a_second_replica_before_each_has_one(world_of, fitting):
    placed = world_of([9] * fitting + [0] * (11 - fitting), fitting + 2, policy="Spread").placed()
    assert (sum(placed), min(placed[:fitting]), max(placed)) == (fitting + 2, 1, 2)


@pytest.mark.parametrize("replicas", [1, 3])
def test_a_coordinator_sees_only_the_winners_among_nodes_that_tie(world_of, monkeypatch, replicas):
    shown, offers = [], Handout.offers
    monkeypatch.setattr(Handout, "offers", lambda self, marked, left: shown.extend(marked) or offers(self, marked, left))
    world = world_of([8] * 6, replicas, apart=True)
    winners = [peer for peer, held in zip(world.peers, world.placed(), strict=True) if held]
    assert (sorted(shown), len(shown)) == (sorted(winners), replicas)


@pytest.mark.long(in_ci=True)
def test_the_few_nodes_that_fit_share_all_replicas(world_of):
    world = world_of([9, 9, 0, 0, 0, 0, 0, 0], 7, policy="Spread")
    assert (sorted(world.placed()[:2]), world.marks) == ([3, 4], [5, 3, 1])


@pytest.mark.long(in_ci=True)
def test_the_cheapest_nodes_are_filled_first(world_of):
    traits = {number: Traits(cost=(0, 100, 250, 500)[min(number, 3)]) for number in range(16)}
    placed = world_of([8] * 16, 30, policy="LowestCost", traits=traits).placed()
    assert (placed[:3], sorted(placed[3:])) == ([8, 8, 8], [0] * 12 + [6])


@pytest.mark.parametrize("policy", ["BinPack", "LowestCost"])
def test_nodes_are_filled_as_an_order_fills_them(world_of, policy):
    old, new = (world_of([4, 30, 12], 30, policy=policy, traits=UNLIKE, sealed=sealed).placed() for sealed in (False, True))
    assert new == old


@pytest.mark.long(in_ci=True)
def test_the_precise_profile_asks_for_more_marks_after_the_five_cheapest_nodes(world_of):
    traits = {number: Traits(cost=4 * number**2) for number in range(16)}
    world = world_of([2] * 16, 30, policy="LowestCost", traits=traits, profile="precise")
    placed = world.placed()
    assert (sum(placed), placed[:5], world.marks[:6], world.counted) == (30, [2] * 5, [1] * 5 + [5], (31, 0))
    assert len(world.marks) <= 8


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("rooms", ROOMS)
@pytest.mark.simulation
def test_anti_affinity_gives_each_node_with_room_one_and_the_rest_waits(world_of, rooms):
    world = world_of(ROOMS[rooms], 30, apart=True)
    assert world.placed() == [min(1, room) for room in ROOMS[rooms]]
    assert (len(world.marks), world.waiting) == (3, {reasons.NO_NODE_FITS})


@pytest.mark.long(in_ci=True)
def test_a_cluster_larger_than_the_circuit_is_asked_draw_by_draw(world_of):
    world = world_of([1] * 20, 19, policy="Spread")
    assert sum(world.placed()) == 19
    assert [opened.draw for opened in world.decisions.values()] == [0, 1]


def test_the_optimistic_decision_finds_room_that_rounding_hides(world_of, monkeypatch):
    odd = replace(simulated.SMALL, cpu_milli=507)
    monkeypatch.setattr(simulated, "SMALL", odd)
    world = world_of([replace(room_for(1), cpu_milli=507)] * 3, 3, policy="LowestCost", traits=UNLIKE)
    assert world.placed() == [1] * 3
    assert [opened.optimistic for opened in world.decisions.values()] == [False, True, True, True]


@pytest.mark.long(in_ci=True)
def test_a_drained_node_s_replicas_move(world_of):
    world = world_of([8] * 4, 12, policy="Spread", drained=3, settings=SETTINGS)
    assert world.placed() == [3] * 4
    world.run(settled_s=0.0)
    assert (sum(world.held), world.held[3]) == (12, 0)


def test_a_node_that_refuses_is_named_to_nobody_and_says_never(world_of):
    world = world_of([8] * 4, 2, policy="LowestCost", alter={3: lacks_a_device})
    assert sorted(world.placed()) == [0, 0, 0, 2]
    assert world.marks == [1, 1]
    assert {(opened.excluded, len(opened.candidates)) for opened in world.decisions.values()} == {((), 4)}


@pytest.mark.parametrize(("liar", "marks"), [(hides, [1, 2, 3]), (always_refuses, [1, 1, 1, 2, 3])])
def test_liars_that_come_first_block_nothing(world_of, liar, marks):
    world = world_of([8] * 6, 1, policy="LowestCost", alter={4: liar, 5: liar})
    assert (sum(world.placed()[:4]), world.marks) == (1, marks)
    assert world.counted == (2, sum(marks) - 1)
    assert world.reasons <= NO_FAILURE


def test_a_node_that_hides_its_mark_does_not_bring_two_replicas_together(world_of):
    traits = {number: Traits(priority=0 if number == 0 else 2) for number in range(4)}
    world = world_of([8] * 4, 2, policy="PriorityRoundRobin", traits=traits, alter={3: hides})
    assert sorted(world.placed()) == [0, 0, 1, 1]


def test_asking_for_more_marks_ends_with_all_that_fit_and_the_optimistic_decision(world_of):
    world = world_of([0, 0, 0, 8], 1, alter={3: hides})
    assert (sum(world.placed()), world.marks, world.waiting) == (0, [1, 2, 3, 4, 4], {reasons.NO_NODE_FITS})


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize(
    ("rooms", "alter"),
    [([0] * 4, {}), ([2, 1, 0, 0], {}), ([0, 0, 0, 8], {3: lacks_a_device}), ([0, 0, 0, 8], {3: always_refuses})],
)
def test_a_workload_waits_for_the_same_reason_as_with_an_order(world_of, rooms, alter):
    for sealed in (False, True):
        world = world_of(rooms, 5, policy="Spread", alter=alter, sealed=sealed)
        world.placed()
        assert world.waiting == {reasons.NO_NODE_FITS}


def test_a_full_disk_is_not_reported_as_a_lack_of_room(world_of):
    world = world_of([0, 0, 0, 8], 1, alter={3: has_a_full_disk})
    assert (sum(world.placed()), world.marks, world.waiting) == (0, [1, 1, 1], {reasons.STORAGE_UNAVAILABLE})


def test_spoilt_boxes_are_not_reported_as_a_lack_of_room(world_of, monkeypatch):
    monkeypatch.setattr(releases, "_seal_box", lambda local, partial, candidate: b"spoilt")
    world = world_of([8] * 3, 1)
    assert (sum(world.placed()), world.waiting) == (0, {reasons.DECRYPTION_DISPUTED})


def test_a_node_that_got_no_keys_goes_on_saying_that_it_has_room(world_of):
    world = world_of([0, 0, 8], 1, alter={2: gets_no_keys})
    assert (sum(world.placed(8.0)), world.marks, world.waiting) == (0, [1, 1, 2, 3, 3], {reasons.KEY_UNAVAILABLE})


def test_no_further_decision_is_spent_once_every_node_has_refused(world_of):
    world = world_of([2] * 3, 30, policy="Spread")
    assert (world.placed(), world.marks, world.waiting) == ([2] * 3, [3], {reasons.NO_NODE_FITS})


@pytest.mark.long(in_ci=True)
def test_a_waiting_workload_asks_for_one_mark_until_there_is_room(world_of):
    world = world_of([0] * 8, 8, policy="Spread", settings=SETTINGS)
    world.placed()
    assert (world.marks[0], set(world.marks[1:]), len(world.marks) > 3) == (8, {1}, True)
    for node in world.nodes:
        node.capacity._total = room_for(1)
    assert world.placed(20.0) == [1] * 8
