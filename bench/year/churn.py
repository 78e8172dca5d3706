"""Measures the heap of a home node over thousands of short workloads, in a made-up cluster (:mod:`bench.made_up`).

Caches, Events and the newest Placements need more runs to reach their size than a real cluster makes in minutes. The node also
coordinates a third of the shards. It runs no container and no round.
"""

import asyncio
import tempfile
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

from bench.made_up import NAMESPACE, MadeUpCluster, made_up_cluster
from bench.year.heap import measure_heap
from veil.model.rollout.runs import MINUTE_S

AT_ONCE = 32
"""How many runs share their blocks. The wall clock then skips as many minutes."""

WARM_UP = range(68)
"""After these batches every shard shows as many Placements as it ever will. Caches are emptied with every fourth."""

MEASURED = range(68, 96), range(96, 124)
"""These two halves end within the same term: a new one changes which shards the node coordinates."""

REST_S = 700
"""After this time no lease or order of a deleted workload is left."""


async def run_batch(cluster: MadeUpCluster, number: int, runs: int = AT_ONCE) -> None:
    """Writes workloads with new names, has their replicas reported, and deletes them."""
    store = cluster.parts.state.store
    cluster.write(*(cluster.workload(f"run-{number:04}-{index:02}", 1) for index in range(runs)))
    for bound in cluster.bounds:
        cluster.report(bound)
    await cluster.play(asking=False)
    await cluster.play(asking=False)
    assert store.count("Instance") >= runs, "the node does not show the runs"
    cluster.write(cluster.deletion())
    await cluster.play(asking=False)
    for instance in store.list("Instance"):  # as the controller does
        store.delete("Instance", NAMESPACE, instance["metadata"]["name"])
    cluster.parts.local.clock.start_s += runs * MINUTE_S  # type: ignore[attr-defined]


def heap_of(cluster: MadeUpCluster) -> Counter[str]:
    """Returns the node's heap, without the doubles and the timers."""
    return measure_heap(cluster.parts, without=[cluster, cluster.parts.state.mesh, asyncio.get_running_loop()])


@dataclass(frozen=True, slots=True)
class HeapGrowth:
    """Says how many bytes the heap has gained at most, and how many each further run leaves."""

    most_bytes: int
    run_bytes: float


async def _churn(cluster: MadeUpCluster, numbers: range) -> tuple[int, Counter[str]]:
    """Returns the heap's bytes with full caches, and then the heap at rest."""
    *batches, last = numbers
    for number in batches:
        await run_batch(cluster, number)
    fullest_bytes = heap_of(cluster).total()
    await run_batch(cluster, last)
    await asyncio.sleep(REST_S)
    return fullest_bytes, heap_of(cluster)


async def measure_growth() -> HeapGrowth:
    """Compares the heap at rest after a warm-up, and after each half of the further runs.

    A part grows by the smaller of its two gains: a leak has both, and a cache that happens to be fuller has one. What shrinks
    does not offset what grows.
    """
    first, second = MEASURED
    with tempfile.TemporaryDirectory(prefix="veil-year-") as directory:
        async with made_up_cluster(Path(directory), 3) as cluster:
            start_bytes = heap_of(cluster).total()
            _, warm = await _churn(cluster, WARM_UP)
            _, middle = await _churn(cluster, first)
            fullest_bytes, end = await _churn(cluster, second)
    gains = (middle - warm) & (end - middle)
    return HeapGrowth(fullest_bytes - start_bytes, gains.total() / (len(second) * AT_ONCE))
