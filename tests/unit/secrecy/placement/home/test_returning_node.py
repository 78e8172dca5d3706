"""A replica that only one node can take runs soon after that node is back, however long it was away."""

from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.home.home_world import HomeWorld
from tests.unit.secrecy.placement.simulator.doubles import MemoryJournal, MemoryPads
from veil.secrecy.placement.settings import LAN

pytestmark = pytest.mark.simulation

SETTINGS = replace(LAN, tick_s=1.0, cover_tick_s=0.0, finality="latest")
OWNERS, PARTNERS, COORDINATOR = 0, 1, 2
PLACED_WITHIN_S = 45


def pinned_to(number):
    """Returns a cluster whose node ``number`` is off, and a workload that selects that node."""
    world = HomeWorld(settings=SETTINGS, block_s=4.0)
    name = world.name_for(COORDINATOR)
    world.power_off(number)
    return world, world.apply(name, 1, listed=(), unshared=False, fields={"node_selector": {"node": str(number)}})


def restore(world, number):
    node = world.nodes[number]
    node.journal = MemoryJournal()
    node.pads = MemoryPads()
    world.start(number)
    world.until(lambda: node.core is not None, within_s=2)


@pytest.mark.parametrize("number", [OWNERS, PARTNERS], ids=["the owner's", "a partner's"])
def test_a_replica_does_not_wait_for_as_long_again_as_its_node_was_off(number):
    world, workload = pinned_to(number)
    world.pass_s(450)
    assert world.decisions == 0
    restore(world, number)
    world.until(lambda: world.nodes_of(workload) == [number], within_s=PLACED_WITHIN_S)


def test_a_node_that_is_there_and_silent_is_asked_less_and_less_often():
    world, _ = pinned_to(PARTNERS)
    restore(world, PARTNERS)
    world.nodes[PARTNERS].core.local.epoch = None
    world.pass_s(450)
    assert world.decisions == 0
    assert 0 < world.rounds <= 10
