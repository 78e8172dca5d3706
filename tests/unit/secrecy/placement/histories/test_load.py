"""More workloads at once than the committee can evaluate, in virtual time: placement gets slower, and neither stuck nor unfair.

A failure names its seed. Each property has a broken twin that is found out.
"""

import os
from collections import Counter

import pytest

from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures
from tests.unit.secrecy.placement.simulator.load import ROOMY, TINY, LoadWorld, watch_rounds
from tests.unit.secrecy.placement.simulator.nodes import NoFaults
from veil.secrecy.placement.rules.ranking import shard_of

pytestmark = pytest.mark.simulation

SEED = int(os.environ.get("VEIL_SIM_SEED", "0"))
SECONDS = 30.0
EVALUATION_S = 2.0


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


def flood(monkeypatch, coordinators, times, *, customise=None, seconds=SECONDS, evaluation_s=EVALUATION_S, **more):
    """``times`` as many workloads as can be decided, evenly spread over the time."""
    watch_rounds(monkeypatch, coordinators)
    arrivals = [number * evaluation_s / times for number in range(int(seconds * times / evaluation_s))]
    world = LoadWorld(
        SEED,
        evaluation_s=evaluation_s,
        arrivals=arrivals,
        coordinators=coordinators,
        customise=customise,
        faults=NoFaults(),
        **more,
    )
    world.run_for(seconds)
    return world


def pace(world):
    """Decisions between the first one and the end, as a part of the most that there can be; the last may be on its way."""
    decided_s = sorted(world.decided_s.values())
    until_s = max(decided_s[-1], world.now - 2 * EVALUATION_S)
    return (len(decided_s) - 1) * EVALUATION_S / (until_s - decided_s[0])


def by_coordinator(world, coordinators):
    return Counter(shard_of(object_id) % coordinators for object_id in world.placed_s)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize(("coordinators", "times"), [(4, 1), (1, 10), (4, 10), (16, 10)])
def test_the_committee_decides_as_much_as_it_can_however_much_is_asked(monkeypatch, coordinators, times):
    world = flood(monkeypatch, coordinators, times)
    assert pace(world) >= 0.9, f"seed {SEED}"
    assert (world.useless, world.wasted) == (0, 0), f"seed {SEED}: evaluations and decisions that nobody waited for"
    shares = by_coordinator(world, coordinators)
    fair = max(shares.values()) - min(shares[number] for number in range(coordinators)) <= 0.25 * SECONDS / EVALUATION_S
    assert fair or times == 1, f"seed {SEED}: {shares}"


def asks_the_first(node):
    members = node.core.coordinator.rounds.members.in_order
    node.core.coordinator.rounds.members.in_order = lambda parts, object_id: sorted(members(parts, object_id))


@pytest.mark.parametrize(("customise", "shared"), [(None, True), (asks_the_first, False)])
@pytest.mark.long
def test_a_larger_committee_decides_more(monkeypatch, customise, shared):
    """Three of six evaluate each round."""
    world = flood(monkeypatch, 6, 10, customise=customise, committee=6)
    assert (pace(world) > 1.3) == shared, f"seed {SEED}"


class FirstInFirstOut:
    """Takes whatever comes, and looks at no clock."""

    def __init__(self):
        self.waiting = []

    def add(self, queued, *, force=False):
        self.waiting.append(queued.evaluate)
        return True

    def begin(self):
        return self.waiting.pop(0) if self.waiting else None

    def drop_late(self):
        return []

    def note_end(self, round):
        pass

    def drop(self, round):
        pass


def evaluates_everything(node):
    node.core.member._evaluations = FirstInFirstOut()


@pytest.mark.long
def test_a_member_that_evaluates_what_was_given_up_is_found_out(monkeypatch):
    world = flood(monkeypatch, 16, 10, customise=evaluates_everything)
    assert pace(world) < 0.9
    assert world.useless > 0


LATE = 39
"""The number of the one workload of another namespace."""


def small_among_many(number):
    return "small" if number == LATE else "large"


def first_come(node):
    node.core.coordinator._scheduler._turns.order = lambda waiting, of: list(waiting)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize(("customise", "soon"), [(None, True), (first_come, False)])
def test_a_namespace_does_not_wait_for_another_one_s_flood(monkeypatch, customise, soon):
    world = flood(monkeypatch, 1, 10, customise=customise, namespace_of=small_among_many)
    small = world.workloads[LATE].id
    waited_s = world.placed_s.get(small, float("inf")) - world.began - world.arrives_s[small]
    assert (waited_s < 5 * EVALUATION_S) == soon, f"seed {SEED}"


def never_rests(node):
    """A coordinator that opens rounds whatever it is told."""
    if node.number == 0:
        node.core.coordinator.rounds.pace.allows = lambda undecided: undecided < 8


def takes_no_turns(node):
    never_rests(node)
    node.core.member._evaluations._turns.order = lambda waiting, of: list(waiting)


@pytest.mark.parametrize(("customise", "fair"), [(never_rests, True), (takes_no_turns, False)])
@pytest.mark.long
def test_a_coordinator_does_not_wait_for_another_one_s_flood(monkeypatch, customise, fair):
    world = flood(monkeypatch, 4, 10, customise=customise, seconds=30, evaluation_s=1.0)
    shares = by_coordinator(world, 4)
    assert (shares[0] <= 0.4 * sum(shares.values())) == fair, f"seed {SEED}: {shares}"


LARGE = 3


def only_one_has_room(node):
    node.capacity._total = ROOMY if node.number == LARGE else TINY


@pytest.mark.long
def test_what_a_large_node_held_is_placed_again(monkeypatch):
    """50 replicas of as many workloads are without a node at the same moment."""
    watch_rounds(monkeypatch, 3)
    world = LoadWorld(SEED, evaluation_s=0.3, arrivals=[0.0] * 50, customise=only_one_has_room, faults=NoFaults())
    world.run(until_s=60, settled_s=1)
    assert len(world.nodes[LARGE].live()) == 50
    for node in world.nodes:
        node.capacity._total = ROOMY
    world.kill(world.nodes[LARGE], 1e9)
    decided = len(world.decided_s)
    world.run(until_s=world.now - world.began + 60, settled_s=1)
    assert world.useless == 0, f"seed {SEED}"
    assert len(world.decided_s) - decided <= 55, f"seed {SEED}: hardly a decision twice"
