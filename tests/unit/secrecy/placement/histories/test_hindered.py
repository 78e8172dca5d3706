"""One operator appends first in every block and takes each turn that it can get: others' replicas are placed all the same."""

import pytest

from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import NoFaults
from tests.unit.secrecy.placement.simulator.world import World
from veil.cluster.chain.administration import TURN_S
from veil.secrecy.placement.coordinator import appends

pytestmark = pytest.mark.simulation

STRANGER = "operator-99"
"""Of a member that coordinates no shard here: its appends do not count."""

COORDINATOR = "operator-3"
"""Of a node that is among the first ranks of most shards: all that others decided is void after each of its appends."""


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


@pytest.mark.parametrize("faster", [STRANGER, COORDINATOR])
@pytest.mark.long
def test_who_is_always_faster_stops_no_shard(faster):
    world = World(0, faults=NoFaults(), quiet_at=0, replicas=(2,), faster=faster)
    world.run(until_s=8 * TURN_S)
    assert len(world.chain.rows(world.chain.number)) > 100, "nobody was hindered"


@pytest.mark.long(in_ci=True)
def test_nor_does_who_appends_before_others_could_answer(monkeypatch):
    """Each append makes a coordinator ask everybody anew what they hold, so that it never comes to a round that could be void."""
    monkeypatch.setattr(World, "travel_s", lambda world: 0.6 * world.block_s)
    world = World(0, faults=NoFaults(), quiet_at=0, replicas=(2,), faster=COORDINATOR)
    world.run(until_s=4 * TURN_S)


@pytest.mark.parametrize("faster", [STRANGER, COORDINATOR])
@pytest.mark.long
def test_without_turns_it_would(faster, monkeypatch):
    monkeypatch.setattr(appends, "LOST_MAX", 10**9)
    world = World(0, faults=NoFaults(), quiet_at=0, replicas=(2,), faster=faster)
    world.run(until_s=3 * TURN_S, must_settle=False)
    assert not any(world.holders(key) for key in world.keys)
