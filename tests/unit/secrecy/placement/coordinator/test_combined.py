"""Groups, trials, rules that keep replicas apart and data work in one workload, with real state machines."""

from dataclasses import replace
from functools import partial

import pytest

from tests.unit.secrecy.placement.coordinator.apart_world import ApartWorld, workload_apart
from tests.unit.secrecy.placement.simulator.doubles import identity_of, use_cheap_signatures
from tests.unit.secrecy.placement.simulator.groups import GROUP_SETTINGS
from veil.model.wire.placement.rounds import InstanceStatus
from veil.model.wire.placement_rules import Apart
from veil.model.wire.steering import place_of
from veil.secrecy.placement import reasons
from veil.secrecy.placement.ports import Asker
from veil.secrecy.placement.rules.policies import Traits

ONE_EACH = Apart(by="Organisation")
IF_POSSIBLE = Apart(by="Organisation", preferred=True)

COSTS_DIFFER = {number: Traits(cost=cost) for number, cost in enumerate((0, 100, 300))}
"""Under LowestCost a decision marks only as many nodes as it asks for."""


class OneTerm(ApartWorld):
    """No new coordinator cuts a back-off short."""

    def set_up(self, node):
        super().set_up(node)
        node.view.term = partial(int, node.view.term())


@pytest.fixture
def world_of(monkeypatch):
    use_cheap_signatures(monkeypatch)
    worlds = []

    def make(*arguments, **more):
        worlds.append(OneTerm(*arguments, **more))
        return worlds[-1]

    yield make
    for world in worlds:
        world.close()


def data_on(*numbers):
    return tuple("" if number is None else place_of(identity_of(number).peer_id) for number in numbers)


def running_on(world):
    return [node.number for key in world.keys for node in world.holders(key)]


def answer_of(world):
    (answer,) = {known.answer for node in world.nodes for known in node.core.trials._answers.values()}
    return answer.places, answer.reason


# data


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("sealed", [True, False])
@pytest.mark.parametrize(
    ("rules", "more"),
    [
        ((ONE_EACH,), {}),
        ((ONE_EACH,), {"together": True}),
        ((), {"together": True}),
        ((), {"together": True, "apart": True}),
        ((), {"together": True, "policy": "Spread"}),
    ],
)
@pytest.mark.simulation
def test_each_replica_finds_its_data_without_a_back_off(world_of, rules, more, sealed):
    nodes = [3, 5, 0, 4, 1, 2]
    world = world_of("abcdef", workload_apart(6, *rules, places=data_on(*nodes), **more), sealed=sealed)
    world.wait(20)
    assert running_on(world) == nodes


def test_a_new_replica_of_a_group_leaves_the_room_at_their_data_to_the_others(world_of):
    ranks = workload_apart(2, places=data_on(None, 0), together=True, policy="LowestCost")
    world = world_of("abc", ranks, rooms=[1, 1, 1], traits=COSTS_DIFFER)
    world.wait(20)
    assert running_on(world) == [1, 0]


@pytest.mark.long(in_ci=True)
def test_a_group_with_data_pauses_between_its_searches(world_of):
    world = world_of("abc", workload_apart(3, places=data_on(0, 1, 2), together=True), rooms=[1, 1, 0])
    world.wait(20)
    decisions = len(world.decisions)
    world.wait(20)
    assert (len(world.decisions), sum(world.held)) == (decisions, 0)


def test_a_group_says_that_it_waits_for_the_node_with_its_data(world_of):
    world = world_of("abc", workload_apart(2, places=data_on(0, 2), together=True), rooms=[9, 9, 0])
    world.wait(20)
    told = {(status.reason, status.message) for node in world.nodes for status, _ in node.reports.shown.values()}
    why = "2 places are needed at once, and the node that has the data of replica 1 is unreachable, or does not accept it"
    assert told == {(reasons.DATA_STAYS, why)}


def test_a_permission_for_data_ends_the_pause(world_of):
    world = world_of("abc", workload_apart(1, places=data_on(None)), free=False)
    world.wait(20)
    assert running_on(world) == []
    for node in world.nodes:
        node.view.of = Asker(free=True)
    world.wait(5)
    assert len(running_on(world)) == 1


# apart


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("sealed", [True, False])
@pytest.mark.parametrize(("rule", "answer"), [(ONE_EACH, (2, reasons.NO_PLACE_APART)), (IF_POSSIBLE, (4, ""))])
def test_a_trial_counts_by_the_rules_and_a_preference_gives_way(world_of, rule, answer, sealed):
    world = world_of("aabbc", workload_apart(4, rule, trial=True), rooms=[1, 1, 1, 1, 0], sealed=sealed)
    world.wait(20)
    assert (answer_of(world), sum(world.held)) == (answer, 0)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("free", [True, False])
def test_a_preference_of_a_group_gives_way_within_one_search(world_of, free):
    world = world_of("aabbc", workload_apart(4, IF_POSSIBLE, together=True), rooms=[1, 1, 1, 1, 0], free=free)
    world.wait(20)
    assert sorted(running_on(world)) == [0, 1, 2, 3]


@pytest.mark.long
def test_a_group_that_lacked_company_starts_once_each_organisation_has_room(world_of):
    """The pause is so long that the nodes have forgotten their turns, and so do not tie."""
    ranks, pause_s = workload_apart(3, ONE_EACH, together=True, policy="LowestCost"), 2 * GROUP_SETTINGS.round_s
    settings = replace(GROUP_SETTINGS, backoff_min_s=pause_s, backoff_max_s=pause_s)
    world = world_of("abc", ranks, rooms=[1, 1, 0], traits=COSTS_DIFFER, free=False, settings=settings)
    for node in world.nodes:
        node.view.hourly = 1000
    world.wait(20)
    assert (world.waiting, running_on(world)) == ({reasons.FEW_CANDIDATES}, [])
    world.nodes[2].capacity._total = world.nodes[0].capacity.total()
    world.wait(3 * pause_s)
    assert sorted(running_on(world)) == [0, 1, 2]


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("channel", [False, True])
@pytest.mark.simulation
def test_a_drained_replica_of_a_group_stays_in_its_organisation(world_of, channel):
    alter = dict.fromkeys(range(6), lambda node: setattr(node.view, "channel", channel))
    world = world_of("aabbcc", workload_apart(3, ONE_EACH, together=True), settings=GROUP_SETTINGS, alter=alter)
    world.run()
    world.drained = world.held.index(1)
    world.drain()
    world.wait(30)
    assert (world.by("aabbcc"), world.held[world.drained]) == ({"a": 1, "b": 1, "c": 1}, 0)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("rule", [ONE_EACH, Apart(by="Node")])
def test_a_replica_whose_work_is_done_leaves_its_domain_to_the_next(world_of, rule):
    world = world_of("abc", workload_apart(3, rule))
    world.run()
    (done,) = world.holders(world.keys[0])
    done.core.renewals.status_changed(world.keys[0], InstanceStatus(phase="Succeeded"))
    world.wait(5)
    world.scale(4)
    world.wait(10)
    assert world.holders(world.keys[3]) == [done]
