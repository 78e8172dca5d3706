"""Real services over the fake mesh in an epoch with pads: batches are made, fetched, checked and used; a restart begins anew."""

import asyncio

import pytest

from tests.doubles.mesh.faults import Delay
from tests.doubles.mesh.network import BLOB_GET
from tests.unit.secrecy.placement.simulator.cluster import Cluster
from tests.unit.secrecy.placement.simulator.doubles import ALL_PADDED, PADDED

pytestmark = pytest.mark.looptime


@pytest.mark.parametrize("encoding", [PADDED, ALL_PADDED], ids=["telemetry", "demands"])
async def test_replicas_are_placed_on_differences_also_after_a_restart(tmp_path, encoding):
    async with Cluster(tmp_path, encoding=encoding) as cluster:
        await cluster.all_bound(await cluster.apply("one", 2))
        cores = [member.service._core for member in cluster.members]
        assert any(core.member._pad_names for core in cores)
        before = [batch.digest for batch in cores[0].own_pads._batches]
        assert before
        await cluster.members[0].kill()
        await cluster.members[0].revive()
        await cluster.all_bound(await cluster.apply("two", 3))
        own = cluster.members[0].service._core.own_pads
        await cluster.until(lambda: any(batch.holders for batch in own._batches))
        assert not {batch.digest for batch in own._batches} & set(before), "pads of before the restart are gone"


@pytest.mark.long(in_ci=True)
async def test_pads_come_over_a_slow_line_and_nodes_wait_for_that(tmp_path):
    cluster = Cluster(tmp_path, encoding=ALL_PADDED)
    cluster.network.afflict(Delay(protocol=BLOB_GET, leg="reply", delay_s=30.0))
    async with cluster:
        await asyncio.sleep(25.0)
        assert all("too few members" in member.service.pads_problem for member in cluster.members)
        await cluster.until(lambda: not any(member.service.pads_problem for member in cluster.members))
        await cluster.all_bound(await cluster.apply("one", 2))
