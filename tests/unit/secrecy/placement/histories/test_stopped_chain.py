"""A members' chain of two or three stops with the first dead machine. The other machines keep their containers."""

import pytest

from tests.unit.secrecy.placement.histories.accidents import LEASE_S, settled
from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures
from veil.model.wire import compatibility
from veil.model.wire.policy import DAY_S

pytestmark = [pytest.mark.simulation, pytest.mark.long]


@pytest.mark.parametrize("nodes", [2, 3])
def test_survivors_run_on_through_a_restart_and_return_after_days_without_power(nodes, monkeypatch):
    use_cheap_signatures(monkeypatch)
    founded = {"sealed": True, "confidential": True, "least": compatibility.ENDORSEMENTS.since}
    world, survivor = settled(nodes=nodes, committee=nodes, threshold=2, replicas=(2, 2, 2, 2), **founded)
    dead = (survivor + 1) % nodes
    world.chain.mine = lambda: None
    world.power_off(dead)
    before = {number: set(keys) for number, keys in world.runs.items()}
    world.pass_s(5 * LEASE_S)
    assert (world.runs, world.ended) == (before, [])

    world.stop(survivor)
    world.pass_s(2)
    world.start(survivor)
    world.pass_s(5 * LEASE_S)
    assert (world.runs, world.ended) == (before, [])

    for number in set(before) - {dead}:
        world.power_off(number)
    world.queue = [(at_s + 3 * DAY_S, *rest) for at_s, *rest in world.queue]
    world.clock.time_s += 3 * DAY_S
    for number in set(before) - {dead}:
        world.start(number)
    world.pass_s(5 * LEASE_S)
    assert (world.runs, world.ended) == (before, [])

    del world.chain.mine
    world.start(dead)
    world.until(world.all_run_once, 5 * LEASE_S)
    world.pass_s(2 * LEASE_S)
    assert world.all_run_once()
