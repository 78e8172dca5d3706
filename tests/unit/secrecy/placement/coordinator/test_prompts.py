"""A replica that is no longer wanted stops without waiting for its holder's next renewal."""

import asyncio
from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.simulator.cluster import Cluster
from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures
from tests.unit.secrecy.placement.takeovers.succession import SuccessionWorld
from veil.model.wire.placement.rounds import Bound, Decline
from veil.secrecy.placement.settings import LAN

pytestmark = pytest.mark.long(in_ci=True)

SETTINGS = replace(LAN, finality="latest", cover_tick_s=0.0)


@pytest.mark.looptime
async def test_each_step_of_scaling_down_takes_a_block(tmp_path):
    async with Cluster(tmp_path, settings=SETTINGS) as cluster:
        workload = await cluster.apply("web", 3)
        await cluster.all_bound(workload)
        await asyncio.sleep(LAN.lease_s)
        for key in reversed(cluster.keys(workload)):
            await cluster.scale(workload, key.replica)
            await cluster.until(lambda key=key: not cluster.holders(key), 1.5)


def test_a_holder_that_is_stopping_already_is_prompted_once_and_keeps_its_lease(monkeypatch):
    use_cheap_signatures(monkeypatch)
    world = SuccessionWorld(settings=SETTINGS)
    workload = world.anchor("web", 1)
    world.settle(workload)
    ((key, (number, _)),) = world.places(workload).items()
    holder = world.nodes[number].core
    coordinator = world.coordinator_of(workload).core.coordinator
    since = len(world.said)
    holder.holdings.give_up()
    world.phases.clear()
    world.desired.clear()
    for _ in range(2):
        coordinator.set_wanted([], ending=[key])
        world.perform(world.coordinator_of(workload), coordinator.tick())
    world.pass_s(0.08)
    assert (len(world.heard(Bound, since)), len(world.heard(Decline, since))) == (1, 1)
    assert coordinator.leases.has_holder(key)
