"""A node that takes nothing new says so in its score and at each offer, also for what asks for nothing."""

import asyncio

import pytest

from tests.unit.secrecy.placement.simulator.cluster import Cluster
from tests.unit.secrecy.placement.simulator.doubles import SimpleCapacity, Workload
from tests.unit.secrecy.placement.simulator.table import NODE
from tests.unit.secrecy.placement.winner.winning_node import Winner
from veil.base.types import NOTHING, Figures, RoundId
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import MEMORY_DEFAULT_BYTES, Resources
from veil.model.wire.placement.rounds import Accept, Decline
from veil.secrecy.placement import reasons
from veil.secrecy.placement.rules.policies import NEVER


@pytest.fixture
def modest(table):
    """Of a workload that asks for nothing."""
    table.workload = Workload("web", 3, NOTHING, table.peers[:3], 2)
    table.view.add(*table.workload.rows())
    return Winner(table)


def test_what_asks_for_nothing_is_not_placed_on_a_closed_node(table, modest):
    scores, encryptor = [], modest.local.epoch.encryptor
    telemetry = encryptor.telemetry
    encryptor.telemetry = lambda free, wanted, **how: scores.append(wanted) or telemetry(free, wanted, **how)
    modest.capacity.closed = True
    (decline,) = modest.offer()
    assert (type(decline), decline.reason) == (Decline, reasons.CAPACITY_SHORT)
    modest.capacity.closed = False
    table.round = RoundId(b"round number two")
    (accept,) = modest.offer()
    assert isinstance(accept, Accept)
    modest.capacity.full = True
    table.round = RoundId(b"round number 003")
    modest.open()
    assert scores == [NEVER, None, NEVER]


def test_what_asks_for_nothing_takes_room_and_is_refused_where_there_is_none(table, modest):
    modest.offer(opened=table.opened(replicas=(0,)))
    assert modest.capacity.free().memory_bytes == NODE.memory_bytes - MEMORY_DEFAULT_BYTES
    small = Figures(cpu_milli=1000, memory_bytes=2 * MEMORY_DEFAULT_BYTES, disk_bytes=0, gpu_count=0)
    full = Winner(table, capacity=SimpleCapacity(table.clock, small))
    (accept,) = full.offer(opened=table.opened(replicas=(0, 1, 2)))
    assert accept.replicas == (0, 1)


@pytest.mark.long(in_ci=True)
@pytest.mark.looptime
async def test_a_closed_node_hands_over_what_it_runs_though_the_registry_has_it_active(tmp_path):
    async with Cluster(tmp_path) as cluster:
        workload = await cluster.apply("web", 1)
        await cluster.all_bound(workload)
        (key,) = cluster.keys(workload)
        (first,) = cluster.holders(key)
        cluster.members[first].capacity.closed = True
        cluster.members[first].service.move(frozenset([key]))
        await cluster.until(lambda: cluster.holders(key) not in ([], [first]))
        await asyncio.sleep(30)
        assert cluster.holders(key) not in ([], [first])


def test_the_default_is_for_each_container_that_names_no_memory():
    asked = {"a": ContainerResources(memory_bytes=1), "b": ContainerResources(cpu_milli=5), "c": ContainerResources()}
    assert Resources(containers=asked).total() == Figures(
        cpu_milli=5, memory_bytes=1 + 2 * MEMORY_DEFAULT_BYTES, disk_bytes=0, gpu_count=0
    )
