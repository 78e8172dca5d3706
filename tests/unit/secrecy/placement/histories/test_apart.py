"""Replicas end up in different organisations, whatever is lost and whichever coordinator crashes."""

import pytest

from tests.unit.secrecy.placement.coordinator.apart_world import assign, workload_apart
from tests.unit.secrecy.placement.coordinator.placing_world import Unwatched
from tests.unit.secrecy.placement.histories.twins import TWIN_HISTORIES
from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import HISTORIES, seeds
from tests.unit.secrecy.placement.simulator.world import World
from veil.model.wire import compatibility
from veil.model.wire.placement_rules import Apart
from veil.secrecy.placement.coordinator.steps.under_way import ReplicasUnderWay

ORGANISATIONS = "aaabbc"
SEEDS_MIN = 12


def organisations_after(seed):
    def set_up(node):
        node.world.watch = Unwatched()
        assign(node, ORGANISATIONS)

    workloads = [workload_apart(3, Apart(by="Organisation"))]
    world = World(seed, nodes=len(ORGANISATIONS), workloads=workloads, customise=set_up, least=compatibility.DRAWS.since)
    world.run(until_s=240.0)
    return sorted(ORGANISATIONS[node.number] for key in world.keys for node in world.holders(key))


@pytest.mark.long(in_ci=True)
def test_each_organisation_has_one_replica_when_the_faults_end(monkeypatch):
    use_cheap_signatures(monkeypatch)
    for seed in seeds(max(SEEDS_MIN, HISTORIES // 12)):
        assert organisations_after(seed) == ["a", "b", "c"], f"seed {seed}"


@pytest.mark.long(in_ci=True)
def test_a_coordinator_that_forgets_the_holders_is_caught(monkeypatch):
    use_cheap_signatures(monkeypatch)
    monkeypatch.setattr(ReplicasUnderWay, "holders", lambda self, found: {})
    assert any(organisations_after(seed) != ["a", "b", "c"] for seed in range(TWIN_HISTORIES))
