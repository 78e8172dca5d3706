"""A change of reach wastes no round, and leaves no replica waiting beside room."""

from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.shares.lending_world import AS_BEFORE, HALF, MACHINE, NO_SHARES, LendingWorld, use_up_allowance
from tests.unit.secrecy.placement.simulator.nodes import SETTINGS
from veil.base.types import NOTHING
from veil.model.wire.steering import Steering
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.backlog import BacklogEntry
from veil.secrecy.placement.coordinator.waiting.search import RoomSearch
from veil.secrecy.placement.rules.reach import RoundReach

pytestmark = pytest.mark.simulation(in_ci=True)

PATIENT = replace(SETTINGS, backoff_max_s=3600, waiting_max_s=3600)


def test_a_daemon_set_at_the_hourly_limit_backs_off():
    use_up_allowance(world := LendingWorld(NO_SHARES, policy=AS_BEFORE, settings=PATIENT))
    agent = world.submit(1, "agent", 3, apart=True, fields={"steering": Steering(every_node=True)})
    world.pass_s(40)
    assert (world.nodes_of(agent), world.reasons_of(agent)) == ([1], {reasons.HOURLY_LIMIT})
    assert len(world.asked_about(agent)) <= 7


def test_an_attempt_that_began_at_home_does_not_return_there_for_a_limit():
    use_up_allowance(world := LendingWorld(NO_SHARES))
    large = world.submit(1, "large", 1, MACHINE + MACHINE)
    world.until(lambda: world.reasons_of(large) == {reasons.HOURLY_LIMIT}, 15)
    assert world.asked_about(large) == [[1], [0, 1, 2]]


@pytest.mark.parametrize(("policy", "asked"), [({}, [[1]]), (AS_BEFORE, [[0, 1, 2]])])
def test_a_replica_that_is_wanted_later_joins_the_round_that_waits_for_its_turn(policy, asked, monkeypatch):
    world = LendingWorld(policy=policy)
    world.settle(world.submit(0, "first", 1))
    with monkeypatch.context() as queued:
        queued.setattr(type(world.nodes[0].core.coordinator.queue), "is_admitted", False)
        web = world.submit(1, "web", 2)
        for replicas in (1, 2):
            world.desired[web.id] = replace(world.desired[web.id], replicas=replicas)
            world.pass_s(SETTINGS.lease_s + 2)
    world.settle(web)
    assert world.asked_about(web) == asked


def test_a_search_among_many_nodes_goes_on_with_the_next_slice_after_a_change_of_reach():
    entry = BacklogEntry(None, 0.0, 0.0, search=RoomSearch(draw=5, slices=1, is_complete=True, is_retry=True))
    LendingWorld().nodes[0].core.coordinator.backlog.change_reach([entry], RoundReach.ALL, None)
    assert entry.search == RoomSearch(draw=5, is_retry=True)


def test_the_owners_replica_hears_that_a_node_which_lends_nothing_is_back():
    world = LendingWorld((HALF, HALF, HALF, NOTHING), settings=PATIENT)
    core = world.nodes[3].core
    core.room._can_answer, core.candidate.on_open = lambda: False, lambda *_: []
    large = world.submit(3, "large", 1, replace(HALF, cpu_milli=3000))
    world.until(lambda: world.reasons_of(large) == {reasons.NO_NODE_FITS}, 40)
    for entry in world.coordinator_of(large).core.coordinator.backlog.of_template(large.id, 1):
        entry.due_s += 3600
    core.room._can_answer = lambda: True
    del core.candidate.on_open
    world.settle(large, within_s=20)
    assert world.nodes_of(large) == [3]
