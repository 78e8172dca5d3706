"""Real coordinators, members and candidates keep replicas apart, and never ask few nodes without their permission."""

import pytest

from tests.unit.secrecy.placement.coordinator.apart_world import ApartWorld, workload_apart
from tests.unit.secrecy.placement.coordinator.placing_world import use_circuits_for_16
from tests.unit.secrecy.placement.simulator.doubles import identity_of, use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import SETTINGS
from veil.model.wire.placement_rules import Apart
from veil.model.wire.steering import place_of
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator import narrowing, openings
from veil.secrecy.placement.ports import Asker
from veil.secrecy.placement.rules.policies import Traits

ONE_EACH = Apart(by="Organisation")
EVENLY = Apart(by="Organisation", max_skew=1)
IF_POSSIBLE = Apart(by="Organisation", preferred=True)

A_IS_CHEAPEST = {number: Traits(cost=0) for number in range(4)}
"""Under LowestCost the first decision marks these four nodes alone."""


@pytest.fixture
def world_of(monkeypatch):
    use_cheap_signatures(monkeypatch)
    use_circuits_for_16(monkeypatch)
    worlds = []

    def make(*arguments, **more):
        worlds.append(ApartWorld(*arguments, **more))
        return worlds[-1]

    yield make
    for world in worlds:
        world.close()


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("sealed", [True, False])
@pytest.mark.parametrize("organisations", ["abc", "aaaaaaaaaaaaabbc"])
def test_three_replicas_go_to_three_organisations(world_of, organisations, sealed):
    world = world_of(organisations, workload_apart(3, ONE_EACH), sealed=sealed, settings=SETTINGS)
    world.placed(30)
    assert world.by(organisations) == {"a": 1, "b": 1, "c": 1}


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("rule", [ONE_EACH, IF_POSSIBLE])
def test_an_organisation_that_the_marks_miss_gets_its_replica_and_is_not_asked_alone(world_of, rule):
    world = world_of("aaaabbbb", workload_apart(2, rule, policy="LowestCost"), traits=A_IS_CHEAPEST, free=False)
    world.placed()
    assert (world.by("aaaabbbb"), set(world.asked)) == ({"a": 1, "b": 1}, {"aaaabbbb"})


@pytest.mark.long(in_ci=True)
def test_that_search_does_not_seek_out_a_smaller_organisation(world_of):
    world = world_of(
        "aaaabbbbc", workload_apart(3, ONE_EACH, policy="LowestCost"), traits=A_IS_CHEAPEST | {8: Traits(cost=100)}, free=False
    )
    world.placed()
    assert (world.by("aaaabbbbc"), world.waiting) == ({"a": 1, "b": 1}, {reasons.FEW_CANDIDATES})


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize(("rule", "placed"), [(ONE_EACH, 1), (IF_POSSIBLE, 2)])
def test_the_search_for_a_full_organisation_ends(world_of, rule, placed):
    world = world_of("aabb", workload_apart(2, rule), rooms=[9, 9, 0, 0], free=False)
    assert (sum(world.placed()), len(world.marks) <= 8) == (placed, True)


def test_without_a_rule_they_would_share_one(world_of):
    world = world_of("abc", workload_apart(3))
    assert sorted(world.placed()) == [0, 0, 3]


@pytest.mark.long(in_ci=True)
def test_a_follow_up_asks_only_the_organisations_that_lack_a_replica(world_of):
    world = world_of("aaaabbcc", workload_apart(3, ONE_EACH, policy="LowestCost"), traits=A_IS_CHEAPEST)
    world.placed()
    assert (world.by("aaaabbcc"), world.asked[:2]) == ({"a": 1, "b": 1, "c": 1}, ["aaaabbcc", "bbcc"])


@pytest.mark.long(in_ci=True)
def test_a_fourth_replica_waits_for_a_fourth_organisation_and_asks_nobody(world_of):
    world = world_of("aabbcc", workload_apart(3, ONE_EACH))
    world.placed()
    before = len(world.asked)
    world.scale(4)
    held = world.placed(8.0)  # past the change of term, at which the next coordinator listens for a moment
    assert (sum(held), world.waiting, len(world.asked)) == (3, {reasons.NO_PLACE_APART}, before)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("replicas", [7, 40])
def test_a_skew_of_one_fills_organisations_evenly_whatever_their_size(world_of, replicas):
    world = world_of("aaaaabbc", workload_apart(replicas, EVENLY))
    assert sum(world.placed(20)) == replicas
    assert sorted(world.by("aaaaabbc").values()) == [replicas // 3, replicas // 3, replicas // 3 + 1]


@pytest.mark.parametrize(("skew", "held"), [(1, 1), (3, 3)])
def test_a_full_organisation_holds_the_others_to_the_skew(world_of, skew, held):
    world = world_of("aabbc", workload_apart(9, Apart(by="Organisation", max_skew=skew)), rooms=[9, 9, 9, 9, 0])
    world.placed()
    assert (world.by("aabbc"), world.waiting) == ({"a": held, "b": held}, {reasons.NO_PLACE_APART})


@pytest.mark.long(in_ci=True)
def test_a_preference_gives_way_to_a_full_organisation_without_a_back_off(world_of):
    world = world_of("aabbc", workload_apart(4, IF_POSSIBLE), rooms=[9, 9, 9, 9, 0])
    assert sum(world.placed()) == 4


@pytest.mark.long(in_ci=True)
def test_a_preference_is_kept_where_it_can_be(world_of):
    world = world_of("aaaabbcc", workload_apart(6, IF_POSSIBLE, policy="LowestCost"), traits=A_IS_CHEAPEST)
    world.placed()
    assert world.by("aaaabbcc") == {"a": 2, "b": 2, "c": 2}


def test_regions_count_as_organisations_do_and_nodes_without_one_are_one(world_of):
    regions = "nnns--"
    world = world_of("aaaaaa", workload_apart(4, Apart(by="Region")), regions=regions)
    world.placed()
    assert (world.by(regions), world.waiting) == ({"n": 1, "s": 1, "-": 1}, {reasons.NO_PLACE_APART})


def test_two_rules_hold_together(world_of):
    world = world_of("aaabbb", workload_apart(2, ONE_EACH, Apart(by="Region")), regions="nnsnns")
    world.placed()
    assert (world.by("aaabbb"), world.by("nnsnns")) == ({"a": 1, "b": 1}, {"n": 1, "s": 1})


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("preferred", [False, True])
def test_a_rule_about_nodes_leaves_nobody_out_and_needs_no_permission(world_of, preferred):
    world = world_of("abcd", workload_apart(1, Apart(by="Node", max_skew=1, preferred=preferred)), free=False)
    for replicas in range(1, 10):
        world.scale(replicas)
        held = world.placed()
        assert (sum(held), max(held) - min(held) <= 1) == (replicas, True)
    assert set(world.asked) == {"abcd"}


@pytest.mark.long(in_ci=True)
def test_nodes_at_their_share_say_never_so_a_full_node_costs_few_marks(world_of):
    world = world_of("abcdefgh", workload_apart(7, Apart(by="Node", max_skew=1)), rooms=[9] * 7 + [0])
    world.placed()
    before = len(world.marks)
    world.scale(8)
    assert (sum(world.placed()), world.waiting, set(world.marks[before:])) == (7, {reasons.NO_PLACE_APART}, {1})


def test_the_best_node_steps_back_while_it_has_more_than_the_others(world_of):
    world = world_of("abc", workload_apart(1, Apart(by="Node", preferred=True), policy="LowestCost"), traits={0: Traits(cost=0)})
    assert world.placed() == [1, 0, 0]
    world.scale(2)
    assert sorted(world.placed()) == [0, 1, 1]


def test_a_preference_about_nodes_gives_way(world_of):
    world = world_of("abc", workload_apart(5, Apart(by="Node", preferred=True)), rooms=[9, 9, 0])
    assert sorted(world.placed()) == [0, 2, 3]


def test_a_replica_goes_to_its_data_and_the_others_keep_away_from_there(world_of):
    places = ("", place_of(identity_of(0).peer_id), place_of(identity_of(1).peer_id))
    world = world_of("aaab", workload_apart(3, ONE_EACH, places=places))
    assert world.placed() == [1, 1, 0, 1]


# an organisation leaves


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize(("organisations", "after"), [("abcd", [1, 1, 1]), ("abc", [1, 2])])
def test_the_replica_of_an_organisation_that_leaves_moves_and_the_others_stay(world_of, organisations, after):
    world = world_of(organisations, workload_apart(3, EVENLY), settings=SETTINGS)
    world.run()
    leaving = world.held.index(1)
    staying = {key: world.holders(key) for key in world.keys if world.holders(key) != [world.nodes[leaving]]}
    world.drained = leaving
    world.drain()
    world.wait(30)
    assert (sorted(world.by(organisations).values()), world.held[leaving]) == (after, 0)
    assert staying == {key: world.holders(key) for key in staying}


# company


def last_replica(world_of, rule, organisations="abc", **more):
    """All organisations but one have a replica, and the workload grows by one."""
    world = world_of(organisations, workload_apart(len(set(organisations)) - 1, rule), free=False, **more)
    world.placed()
    world.decisions.clear()
    world.scale(len(world.keys) + 1)
    world.placed()
    return world


def test_the_last_replica_does_not_ask_one_node_alone(world_of):
    world = last_replica(world_of, ONE_EACH)
    assert (world.asked, world.waiting) == ([], {reasons.FEW_CANDIDATES})


def test_it_does_as_soon_as_the_owner_has_permission(world_of):
    world = last_replica(world_of, ONE_EACH)
    for node in world.nodes:
        node.view.of = Asker(free=True)
    assert (world.placed(), [len(one) for one in world.asked]) == ([1, 1, 1], [1])


@pytest.mark.long(in_ci=True)
def test_it_asks_an_organisation_that_has_enough_nodes(world_of):
    world = last_replica(world_of, ONE_EACH, "aaabbbccc", fewest=3)
    assert (world.by("aaabbbccc"), [len(one) for one in world.asked]) == ({"a": 1, "b": 1, "c": 1}, [3])


def test_a_preference_is_dropped_and_all_are_asked(world_of):
    world = last_replica(world_of, IF_POSSIBLE)
    assert (sum(world.held), world.asked) == (3, ["abc"])


def test_members_refuse_a_coordinator_that_asks_one_node_all_the_same(world_of, monkeypatch):
    for module in (narrowing, openings):
        monkeypatch.setattr(module, "keeps_company", lambda *arguments, **more: True)
    world = last_replica(world_of, ONE_EACH)
    assert (world.asked, world.waiting) == ([], {reasons.FEW_CANDIDATES})
