"""Own nodes come first, shares can be named, and no limit keeps a workload from either."""

from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.shares.lending_world import AS_BEFORE, HALF, MACHINE, NO_SHARES, LendingWorld, use_up_allowance
from tests.unit.secrecy.placement.simulator.nodes import SETTINGS, SMALL
from veil.model.wire import compatibility
from veil.model.wire.placement.rounds import Withheld
from veil.model.wire.placement.waiting import RoomFor, TryAgain
from veil.secrecy.placement import reasons
from veil.secrecy.placement.committee import allowance
from veil.secrecy.placement.coordinator import openings

pytestmark = pytest.mark.simulation(in_ci=True)


@pytest.mark.parametrize("sealed", [True, False])
@pytest.mark.parametrize("team", range(3))
def test_work_that_fits_at_home_asks_no_other_node(team, sealed):
    world = LendingWorld(sealed=sealed)
    world.settle(web := world.submit(team, "web", 3))
    assert (world.nodes_of(web), world.asked_about(web)) == ([team] * 3, [[team]])


@pytest.mark.parametrize("more", [{}, {"together": True}])
def test_what_does_not_fit_at_home_is_borrowed_by_one_more_decision(more):
    world = LendingWorld()
    world.settle(web := world.submit(1, "web", 6, **more))
    assert (world.nodes_of(web).count(1), world.asked_about(web)) == (4, [[1], [0, 1, 2]])
    world.settle(late := world.submit(1, "late", 1))
    assert (1 in world.nodes_of(late), world.asked_about(late)) == (False, [[1], [0, 1, 2]])


def test_anti_affinity_begins_at_home():
    world = LendingWorld()
    world.settle(web := world.submit(2, "web", 2, apart=True))
    assert (2 in world.nodes_of(web), world.asked_about(web)) == (True, [[2], [0, 1, 2]])


@pytest.mark.parametrize(("policy", "more"), [(AS_BEFORE, {}), ({}, {"policy": "Spread"})])
def test_other_policies_and_older_clusters_ask_all_nodes_at_once(policy, more):
    world = LendingWorld(policy=policy)
    world.settle(web := world.submit(1, "web", 1, **more))
    assert world.asked_about(web) == [[0, 1, 2]]


def test_a_silent_own_node_holds_nothing_up():
    world = LendingWorld((HALF,) * 4)
    world.nodes[3].core.candidate.on_open = lambda *_: []
    world.settle(web := world.submit(3, "web", 1))
    assert world.asked_about(web)[0] == [3] != world.nodes_of(web)


def test_one_partners_share_can_be_named_beyond_the_hourly_limit():
    use_up_allowance(world := LendingWorld())
    world.settle(web := world.submit(0, "web", 2, selector={"node": "2"}))
    assert world.nodes_of(web) == [2, 2]


@pytest.mark.parametrize(
    ("shares", "used"), [(NO_SHARES, 8), ((HALF,) * 3, allowance.SHARES_PER_HOUR), ((None, HALF, HALF), 9999)]
)
@pytest.mark.parametrize("policy", ["BinPack", "Spread"])
def test_own_nodes_are_in_reach_when_the_allowance_is_used_up(shares, used, policy):
    use_up_allowance(world := LendingWorld(shares, policy=AS_BEFORE), used)
    world.settle(web := world.submit(1, "web", 2, policy=policy), within_s=15)
    assert world.nodes_of(web) == [1, 1]
    large = world.submit(1, "large", 1, MACHINE)
    world.until(lambda: world.reasons_of(large) == {reasons.HOURLY_LIMIT}, 15)


def test_one_node_without_a_share_does_not_put_the_shares_under_its_limit():
    use_up_allowance(world := LendingWorld((None, HALF, HALF)))
    world.settle(web := world.submit(1, "web", 6), within_s=15)
    assert world.nodes_of(web) == [1] * 4 + [2] * 2


def test_a_selection_with_too_few_strangers_runs_on_the_own_node_and_asks_no_stranger():
    world = LendingWorld(NO_SHARES, policy=AS_BEFORE)
    web = world.submit(0, "web", 9, selector={"side": "left"})
    world.until(lambda: world.nodes_of(web) == [0] * 8 and world.reasons_of(web) == {reasons.FEW_CANDIDATES}, 15)
    assert {tuple(asked) for asked in world.asked_about(web)} == {(0,)}


def test_that_needs_no_least_version():
    use_up_allowance(world := LendingWorld(NO_SHARES, policy=AS_BEFORE, least=compatibility.FIRST_HAND.since))
    web = world.submit(1, "web", 1)
    world.pass_s(15)
    assert (world.nodes_of(web), [1] in world.asked_about(web)) == ([1], True)


def test_a_coordinator_cannot_pass_one_stranger_off_as_an_own_node(monkeypatch):
    world = LendingWorld(NO_SHARES, policy={"fewest": 1})
    narrowed = openings.choose_nodes
    monkeypatch.setattr(
        openings, "choose_nodes", lambda *given, **more: replace(narrowed(*given, **more), asked={world.peers[2]})
    )
    web = world.submit(0, "web", 1)
    world.pass_s(20)
    assert (world.asked_about(web)[0], world.decisions) == ([2], 0)
    assert world.heard(Withheld)


@pytest.mark.parametrize(("team", "news", "no_news"), [(1, RoomFor, TryAgain), (0, TryAgain, RoomFor)])
def test_a_waiting_replica_hears_of_room_on_its_own_side_of_the_machine(team, news, no_news):
    world = LendingWorld(settings=replace(SETTINGS, backoff_max_s=3600, waiting_max_s=3600))
    world.settle(first := world.submit(team, "first", 1, HALF, selector={"node": "1"}))
    second = world.submit(team, "second", 1, SMALL, selector={"node": "1"})
    world.until(lambda: world.reasons_of(second) == {reasons.NO_NODE_FITS}, 15)
    for entry in world.coordinator_of(second).core.coordinator.backlog.of_template(second.id, 1):
        entry.due_s += 3600
    since = len(world.said)
    world.delete(first)
    world.settle(second, within_s=20)
    assert (bool(world.heard(news, since)), world.heard(no_news, since)) == (True, [])
