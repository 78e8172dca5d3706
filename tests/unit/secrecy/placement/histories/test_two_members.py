"""A committee of 2 of 2, as two organisations have: it places without a check."""

import pytest

from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import NoFaults
from tests.unit.secrecy.placement.simulator.world import World
from veil.model.wire import compatibility

pytestmark = pytest.mark.simulation

TWO = {"committee": 2, "threshold": 2, "sealed": True, "confidential": True, "least": compatibility.ENDORSEMENTS.since}


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


@pytest.mark.parametrize("nodes", [2, 4])
def test_two_members_place_and_say_that_nobody_checked(nodes):
    world = World(1, nodes=nodes, faults=NoFaults(), quiet_at=0, **TWO)
    world.run(until_s=60)
    assert all(world.holders(key) for key in world.keys)
    assert world.watch.offers.keys() == {False}


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("seed", range(4))
def test_two_members_place_everything_after_faults(seed):
    world = World(seed, nodes=2, **TWO)
    world.run()
    assert all(world.holders(key) for key in world.keys)
