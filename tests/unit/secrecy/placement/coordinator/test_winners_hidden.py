"""Any member may ask others for an append's leaves: who has them tells nothing of who won."""

import asyncio

import pytest

from tests.unit.secrecy.placement.simulator.cluster import Cluster

pytestmark = pytest.mark.looptime


async def test_every_node_of_a_small_cluster_has_the_leaves_of_an_append(tmp_path):
    async with Cluster(tmp_path, nodes=4) as cluster:
        workload = await cluster.apply("web", 1)
        await cluster.all_bound(workload)
        rows = [row for shard in range(16) for row in cluster.members[0].projection.log(shard)]
        meshes = [cluster.network.mesh(peer) for peer in cluster.peers]

        async def holders(row):
            return [await mesh.has(row.data) for mesh in meshes]

        (row,) = rows
        async with asyncio.timeout(5):
            while not all(await holders(row)):
                await asyncio.sleep(0.05)
