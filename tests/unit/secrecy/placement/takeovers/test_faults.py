"""Rollouts and Jobs end well while messages are lost or forged, nodes crash and the chain reorganises."""

import pytest

from tests.unit.secrecy.placement.simulator.nodes import HISTORIES, SMALL, Faults, seeds
from tests.unit.secrecy.placement.takeovers.succession import ROOMY, SuccessionWorld
from veil.model.rollout.strategy import Strategy

pytestmark = pytest.mark.simulation

FAULTY_S = 20


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("seed", seeds(HISTORIES // 2))
def test_each_replica_runs_once_and_no_room_stays_kept(seed):
    world, strategy = SuccessionWorld(seed), Strategy(max_surge=1, max_unavailable=2)
    world.settle(world.anchor("web", 4, strategy=strategy))
    world.faults, world.quiet_s = Faults(world.dice), world.now - world.began + FAULTY_S
    web, job = world.anchor("web", 4, strategy=strategy), world.anchor("job", 6, parallelism=2)
    world.pass_s(FAULTY_S)
    world.settle(web, within_s=120)
    world.settle(job, within_s=120)
    world.pass_s(3 * world.settings.lease_s)
    running = {key: numbers for key, numbers in world.running().items() if key.object_id == web.id}
    assert [(key.generation, len(numbers)) for key, numbers in running.items()] == [(2, 1)] * 4, f"seed {seed}"
    assert sum(free.cpu_milli for free in world.free()) == 4 * ROOMY.cpu_milli - 4 * SMALL.cpu_milli, f"seed {seed}"
    assert max(world.twins.values(), default=0) <= 2 * world.settings.lease_s, f"seed {seed}"
