"""A drain: one replica after the other, for as long as somebody asks, of a node that is cordoned."""

import os
from pathlib import Path

import pytest

from tests.doubles.clocks import HandClock
from tests.unit.node.placed import FakePlaced, binding, guests_in
from veil.base.durable import replace_file
from veil.base.types import Obj, ReplicaKey
from veil.cluster.members_chain.drain import ANSWER_DEADLINE_S, WITHDRAWN, answer_drain, ask_to_withdraw, may_validate
from veil.cluster.members_chain.files import ChainFiles
from veil.errors import Conflict, Forbidden, NotFound
from veil.model.wire.placement.rounds import InstanceStatus
from veil.model.wire.steering import Steering
from veil.node.draining import ASKED_S, TURN_S, Draining


class Drained:
    """A node with three replicas."""

    def __init__(self, directory: Path) -> None:
        self.clock = HandClock(1000.0)
        self.placed = FakePlaced([binding(0), binding(1), binding(2)])
        self.status = "Cordoned"
        self.steering = Steering()
        self.verdict = "Unjudged"
        self.given_up: frozenset[ReplicaKey] = frozenset()
        self.draining = Draining(
            self.placed,
            name=lambda: "node-1",
            status=lambda: self.status,
            clock=self.clock,
            guests=guests_in(directory, self.clock),
            steering=lambda workload: self.steering,
            given_up=lambda: self.given_up,
            withdraw=lambda: ask_to_withdraw(directory, self.clock.now_s()),
        )

    @property
    def moving(self) -> list[int]:
        return sorted(key.replica for key in self.placed.moving)

    def sync(self, *, off_duty: bool) -> None:
        self.draining.sync(off_duty=off_duty)
        for key in self.draining.wanting_turns():
            self.draining.apply_verdict(key, self.verdict)
        self.draining.sync(off_duty=off_duty)

    def ask(self, node: str = "node-1") -> Obj:
        self.draining.drain({"metadata": {"name": node}})
        self.sync(off_duty=False)
        return self.draining.drain({"metadata": {"name": node}})

    def left(self) -> list[tuple[str, str, str]]:
        return [(one["name"], one["state"], one["reason"]) for one in self.ask()["left"]]


@pytest.fixture
def drained(tmp_path: Path) -> Drained:
    return Drained(tmp_path)


async def test_one_after_the_other_until_each_has_gone(drained: Drained) -> None:
    assert drained.left() == [("web-1-0", "Moving", ""), ("web-1-1", "Waiting", ""), ("web-1-2", "Waiting", "")]
    drained.placed.held[0] = binding(0, "superseded")
    assert drained.left()[0] == ("web-1-0", "Stopping", "")
    assert drained.moving == []
    del drained.placed.held[0]
    drained.sync(off_duty=False)
    assert drained.moving == [1]


async def test_what_belongs_to_the_node_stays_until_the_node_leaves(drained: Drained) -> None:
    drained.steering = Steering(every_node=True)
    drained.placed.held[0] = binding(0, "superseded")
    assert (drained.left(), drained.moving) == ([("web-1-0", "Stopping", "")], [])
    drained.placed.statuses[binding(2).key] = InstanceStatus(phase="Succeeded")
    assert drained.ask()["staying"] == [f"{binding(1).namespace}/web-1-1"]
    drained.status = "Leaving"
    assert (len(drained.left()), drained.ask()["staying"]) == (2, [])


async def test_what_the_node_has_no_room_for_may_go_at_any_time(drained: Drained) -> None:
    """It does not run here; unless it has its data here, or has ended for good."""
    drained.status = "Active"
    drained.given_up = frozenset({binding(1).key, binding(2).key, binding(7).key})
    drained.placed.statuses[binding(2).key] = InstanceStatus(phase="Failed")
    drained.sync(off_duty=False)
    assert drained.moving == [1]
    drained.steering = Steering(every_node=True)
    drained.sync(off_duty=False)
    assert drained.moving == []
    drained.steering, drained.given_up = Steering(), frozenset()
    drained.sync(off_duty=False)
    assert drained.moving == []


async def test_one_that_cannot_go_does_not_hold_up_the_others(drained: Drained) -> None:
    drained.ask()
    drained.placed.hindrances[binding(0).key] = "NoNodeFits"
    for _ in range(2):
        drained.clock.time_s += TURN_S / 2
        drained.ask()
    assert drained.moving == [0, 1]
    assert drained.left()[0] == ("web-1-0", "Moving", "NoNodeFits")


async def test_it_ends_when_nobody_asks_any_more_or_the_node_is_uncordoned(drained: Drained) -> None:
    drained.ask()
    drained.clock.time_s += ASKED_S + 1
    drained.sync(off_duty=False)
    assert drained.moving == []
    drained.ask()
    assert drained.moving == [0]
    drained.status = "Active"
    drained.sync(off_duty=False)
    assert drained.moving == []
    with pytest.raises(Conflict, match="Active"):
        drained.ask()


async def test_another_node_is_asked_itself(drained: Drained) -> None:
    with pytest.raises(Forbidden, match="this is node-1, not node-2"):
        drained.ask("node-2")
    assert drained.moving == []


async def test_what_has_ended_for_good_is_left_alone(drained: Drained) -> None:
    drained.placed.statuses[binding(0).key] = InstanceStatus(phase="Succeeded", reason="Completed")
    assert [name for name, _, _ in drained.left()] == ["web-1-1", "web-1-2"]
    assert drained.moving == [1]


async def test_a_promise_is_waited_for(drained: Drained) -> None:
    drained.placed.held = [binding(0, "reserved")]
    assert drained.left() == [("web-1-0", "Arriving", "")]
    assert drained.moving == []


@pytest.mark.parametrize("status", ["Leaving", "Gone"])
async def test_of_a_node_that_has_left_it_says_what_has_not_stopped_yet(drained: Drained, status: str) -> None:
    drained.status = status
    drained.placed.held = [binding(0, "superseded")]
    assert drained.left() == [("web-1-0", "Stopping", "")]
    assert drained.moving == []


def test_one_instance_is_evicted_by_its_name(drained: Drained) -> None:
    """Whatever the registry says of the node, and also where it ends already."""
    drained.status = "Active"
    drained.placed.held[1] = binding(1, "superseded")
    assert drained.draining.evict("team", "web-1-1", at_once=True)["name"] == "web-1-1"
    assert drained.placed.evicted == [(1, True)]
    with pytest.raises(NotFound, match="other/web-1-1 is not on node-1") as raised:
        drained.draining.evict("other", "web-1-1", at_once=True)
    assert raised.value.hint == "this node runs team/web-1-0, team/web-1-1, team/web-1-2"
    assert drained.placed.evicted == [(1, True)]


def test_what_has_ended_for_good_is_not_evicted(drained: Drained) -> None:
    drained.placed.statuses[binding(0).key] = InstanceStatus(phase="Succeeded", reason="Completed")
    with pytest.raises(Conflict, match="would run again on another node"):
        drained.draining.evict("team", "web-1-0", at_once=True)
    drained.placed.held[0] = binding(0, "superseded")
    drained.draining.evict("team", "web-1-0", at_once=True)
    assert drained.placed.evicted == [(0, True)]


def test_outside_its_hours_a_node_is_drained_without_being_asked(drained: Drained) -> None:
    """One after the other, and with nothing said to the registry."""
    drained.status = "Active"
    drained.sync(off_duty=True)
    assert drained.moving == [0]
    drained.clock.time_s += TURN_S
    drained.sync(off_duty=True)
    assert drained.moving == [0, 1]
    drained.sync(off_duty=False)
    assert drained.moving == []
    drained.status = "Leaving"
    drained.sync(off_duty=True)
    assert drained.moving == []


async def test_a_drain_reports_the_validator_until_the_service_has_withdrawn_it(drained: Drained, tmp_path: Path) -> None:
    assert "validator" not in drained.ask()
    files = ChainFiles(tmp_path)
    replace_file(files.genesis, b"")
    assert drained.ask()["validator"]["state"] == "Withdrawing"
    os.utime(files.drain, (0, drained.clock.now_s() - ANSWER_DEADLINE_S - 1))
    assert drained.ask()["validator"]["state"] == "Stays"
    assert may_validate(tmp_path)
    answer_drain(files, WITHDRAWN)
    assert not may_validate(tmp_path)
    assert "validator" not in drained.ask()


def test_a_refusal_takes_a_turn_back(drained: Drained) -> None:
    drained.verdict = "Granted"
    drained.ask()
    assert drained.moving == [0, 1, 2]
    drained.verdict = "DisruptionBudget"
    assert (drained.left()[0], drained.moving) == (("web-1-0", "Waiting", "DisruptionBudget"), [])


def test_a_replica_with_data_stops_in_its_turn_and_the_drain_waits_for_its_end(drained: Drained) -> None:
    drained.steering, drained.placed.held = Steering(places=("here",)), [binding(0)]
    drained.sync(off_duty=True)
    drained.verdict = "DisruptionBudget"
    assert drained.left() == [("web-1-0", "Waiting", "DisruptionBudget")]
    drained.verdict = "Granted"
    assert (drained.left(), drained.moving, drained.placed.evicted) == ([("web-1-0", "Stopping", "")], [], [])
    drained.placed.held = []
    assert [drained.ask()[field] for field in ("left", "staying", "stopped")] == [[], [], ["team/web-1-0"]]


def test_a_replica_with_data_that_runs_once_is_waited_for(drained: Drained) -> None:
    drained.steering, drained.verdict = Steering(places=("here",), once=True), "Granted"
    assert drained.left()[0] == ("web-1-0", "Waiting", "RunsOnce")
