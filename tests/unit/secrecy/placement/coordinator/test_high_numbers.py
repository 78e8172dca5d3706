"""A replica that stayed with a number above the count runs on, is counted, and is never placed again."""

from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.coordinator.apart_world import ApartWorld, workload_apart
from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures
from veil.base.types import ReplicaKey
from veil.model.wire.placement_rules import Apart
from veil.secrecy.placement import reasons
from veil.secrecy.placement.rules.policies import Traits


class ScaledWorld(ApartWorld):
    """``numbers`` are those of the Instances that the controller keeps."""

    numbers = (0, 1)

    def wanted(self, node):
        for key in node.core.leases.all():  # a new coordinator shows each holder that it hears, and its controller removes it
            if key.replica not in self.numbers and super().wanted(node):
                node.core.leases.retire(key)
        return [replace(one, replica=number) for one in super().wanted(node)[:1] for number in self.numbers]

    def running(self):
        return {key.replica: node.number for node in self.nodes for key in node.live()}

    def shown(self, number):
        found = [node.reports.shown.get(ReplicaKey(self.workload.id, 1, number)) for node in self.nodes]
        return {(status.reason, bound is not None) for status, bound in filter(None, found)}

    def keep(self, replicas, *numbers):
        self.scale(replicas)
        self.numbers = numbers
        self.wait(6)


@pytest.fixture(autouse=True)
def cheap_signatures(monkeypatch):
    use_cheap_signatures(monkeypatch)


@pytest.fixture
def world():
    made = ScaledWorld("abc", workload_apart(2))
    made.wait(6)
    made.keep(1, 1)
    yield made
    made.close()


def test_it_runs_on_and_no_lower_number_is_placed_beside_it(world):
    before, decisions = world.running(), len(world.decisions)
    assert list(before) == [1]
    world.keep(1, 0, 1)
    assert (world.running(), len(world.decisions)) == (before, decisions)
    assert (reasons.PLACING, False) in world.shown(0)


@pytest.mark.long(in_ci=True)
def test_on_a_drained_node_it_asks_for_a_successor_and_runs_until_that_has_a_node(world):
    world.drained = world.running()[1]
    world.drain()
    world.wait(3)
    assert (reasons.SCALED_DOWN, True) in world.shown(1)
    world.keep(1, 0, 1)
    assert world.running().keys() == {0, 1}
    assert world.running()[0] != world.drained


@pytest.mark.long(in_ci=True)
def test_one_that_no_node_holds_is_shown_so_and_not_placed(world):
    world.keep(1, 5)
    assert not world.running()
    assert (reasons.SCALED_DOWN, False) in world.shown(5)


@pytest.mark.long(in_ci=True)
def test_a_new_replica_is_kept_apart_from_it():
    world = ScaledWorld("aabbcc", workload_apart(3, Apart(by="Organisation"), policy="LowestCost"))
    world.keep(3, 0, 1, 2)
    world.keep(2, 2)
    neighbour = world.running()[2] ^ 1
    world.nodes[neighbour].core.local.traits = Traits(cost=0)
    world.keep(2, 0, 2)
    assert len({world.organisations[node] for node in world.running().values()}) == 2
    world.close()
