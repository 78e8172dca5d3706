"""Whole clusters that rotate from an epoch that opens its results to one that seals its marks. A failure names its seed."""

import pytest

from tests.unit.secrecy.placement.histories.mark_liars import always_refuses
from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import HISTORIES, NoFaults, seeds
from tests.unit.secrecy.placement.simulator.rotation import RotatingWorld
from veil.model.wire.codec import decode
from veil.model.wire.placement.rounds import Leaf

pytestmark = pytest.mark.simulation


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


def leaves(world):
    """By replica, the leaf of the node that runs it."""
    return {key: decode(node.journal.bindings.get(*key).leaf, Leaf) for node in world.nodes for key in node.live()}


@pytest.mark.parametrize("confidential", [False, True])
def test_replicas_stay_where_they_run_and_lost_ones_are_placed_in_the_new_epoch(confidential):
    calm = {"faults": NoFaults(), "quiet_at": 0}
    world = RotatingWorld(1, rotates_s=12.0, nodes=5, policy="Spread", confidential=confidential, **calm)
    world.run(until_s=11, settled_s=1)
    before = leaves(world)
    world.run(until_s=16, settled_s=1e9, must_settle=False)
    assert leaves(world) == before

    lost = max(world.nodes, key=lambda node: len(node.live()))
    moved = set(lost.live())
    world.kill(lost, 1e9)
    world.run(until_s=60, settled_s=1)
    after = leaves(world)
    assert {key for key in before if after[key] != before[key]} == moved
    assert {after[key].epoch for key in moved} == {2}


@pytest.mark.long(in_ci=True)
def test_rounds_of_both_epochs_run_side_by_side():
    """Nodes read of the rotation at different moments, while the first rounds are under way."""
    world = RotatingWorld(1, rotates_s=0.0, replicas=(1,) * 12, faults=NoFaults(lag_s=1.0), quiet_at=6)
    world.run(until_s=60, settled_s=1)
    assert {leaf.epoch for leaf in leaves(world).values()} == {1, 2}


@pytest.mark.parametrize("rotates_s", [0.0, 1.0])
def test_a_refusal_from_before_the_rotation_is_not_told_to_the_new_committee(rotates_s):
    """The world raises if it is."""

    def refuses(node):
        if node.number:
            always_refuses(node)

    world = RotatingWorld(1, rotates_s=rotates_s, nodes=5, customise=refuses, replicas=(1,) * 4, faults=NoFaults(), quiet_at=0)
    world.run(until_s=60, settled_s=1)
    assert len(world.nodes[0].live()) == 4


@pytest.mark.long(in_ci=True)
def test_a_rotation_in_a_hostile_world():
    for seed in seeds(HISTORIES // 4):
        RotatingWorld(seed, rotates_s=1.0 + seed % 11, confidential=seed % 3 == 0, drained=2).run(until_s=200)
