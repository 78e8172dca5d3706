"""A replica that its node's operator ends: another node takes it, and this one not before a while is over."""

import asyncio

import pytest

from tests.unit.secrecy.placement.simulator.cluster import Cluster
from veil.secrecy.placement.winner import candidate

pytestmark = pytest.mark.looptime

KEPT_OFF_S = 90


async def evict(cluster, workload, *, at_once=False):
    """From where its only replica runs; gives back who that was."""
    (key,) = cluster.keys(workload)
    (number,) = cluster.holders(key)
    service = cluster.members[number].service
    service.evict(key, at_once=at_once)
    assert service.at_once == ({key} if at_once else set())
    await cluster.until(lambda: key not in {binding.key for binding in service.bindings()})
    assert service.at_once == set()
    return number


@pytest.mark.long(in_ci=True)
async def test_each_node_it_is_evicted_from_leaves_it_to_the_others(tmp_path, monkeypatch):
    monkeypatch.setattr(candidate, "EVICTED_FOR_S", KEPT_OFF_S)
    async with Cluster(tmp_path) as cluster:
        began = asyncio.get_running_loop().time()
        workload = await cluster.apply("web", 1)
        evicted = []
        for at_once in (True, False, True):
            await cluster.all_bound(workload)
            evicted.append(await evict(cluster, workload, at_once=at_once))
        assert sorted(evicted) == [0, 1, 2]
        assert asyncio.get_running_loop().time() - began < KEPT_OFF_S / 2
        first = cluster.members[evicted[0]]
        await first.kill()
        await first.revive()
        await asyncio.sleep(began + KEPT_OFF_S - asyncio.get_running_loop().time())
        assert cluster.holders(*cluster.keys(workload)) == []
        await cluster.all_bound(workload, KEPT_OFF_S)


async def test_what_is_not_here_is_not_kept_off(tmp_path):
    async with Cluster(tmp_path) as cluster:
        workload = await cluster.apply("web", 1)
        await cluster.all_bound(workload)
        (key,) = cluster.keys(workload)
        for member in cluster.members:
            if member.number not in cluster.holders(key):
                member.service.evict(key, at_once=True)
                assert member.service.at_once == set()
        await evict(cluster, workload)
        await cluster.all_bound(workload)
