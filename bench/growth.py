"""Measures how a node's work grows with the cluster: ``python -m bench.growth [--short] [--json]``.

One real node runs in a made-up cluster (:mod:`bench.made_up`). All figures are processor time of the node's own process, without
meshd and the process that serves Instances. ``roles_cores`` is of a node that also coordinates all shards, runs their Workload
controller (without HTTP and kopf), and is in the committee.

A node that has one of the last 256 answers about names gets only what differs, and checks the result against a digest. What still
grows:

- A node gets the whole answer when it starts, and when its home node does not remember the answer that it has.
- After a write of a Service, a node writes all names of its namespaces for the carrier again (0.9 MB at 10,000 objects), at most
  once a second.
- A NetworkPolicy that selects only by ``matchExpressions``, or names a port for all pods, is compared with every Workload.
- A node counts the orders of all its workloads once a minute, and before it asks a lender for hours.
- A node checks the demands and copies of all objects when a member's state changes, and the references of all workloads after a
  write of a claim.
- Every 10 s a node looks at all Namespaces and claims, and for the batches of the 64 newest appends of each shard.
- Each replica is renewed every few seconds, and a finished one half as often.
- The gate checks all claims every ten minutes, and loops look at all objects every five. Both also do so in each new term, and
  after a change of a node, a Namespace, an account or the policy.

Each of N nodes keeps N - 1 connections. Each change of a replica makes nodes hash or decode the whole answer about names, which
has 2 MB for 30,000 replicas. A write's figure includes the timers of the 0.45 s after its block, and no figure includes the API
or rounds.
"""

import argparse
import asyncio
import json
import statistics
import tempfile
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from bench.made_up import CONTROLLERS, NAMESPACE, MadeUpCluster, in_virtual_time, made_up_cluster, running_controller
from veil.base.processes.memory import collect_rarely
from veil.base.types import SHARDS
from veil.model.wire.peers.services import SERVICES_MAX
from veil.model.wire.peers.status import STATUS
from veil.node.peers.names import LISTED_S
from veil.node.peers.services import PERIOD_S, SERVICES
from veil.secrecy.placement.effects import HOLDERS

Meter = Callable[[], float]
"""Returns how much work was done so far."""

REPLICAS_EACH = 10
OBJECTS_PER_POLICY = 50
WRITE_REPLICAS_MAX = 3000
"""Among how many replicas a write is measured at most: all of them renew before each one."""
ROLES_REPLICAS_MAX = 10_000
"""How many replicas a node in all roles has at most. In a large cluster it would coordinate a sixteenth of all."""
SETTLE_S = 0.45
"""How long after a write everything that it woke has run, rests included."""

HOME_CAUSES = {"names": SERVICES, "renewals": STATUS, "loops": ""}
ROLES_CAUSES = {**HOME_CAUSES, "controllers": CONTROLLERS, "committee": HOLDERS}
"""The coordinator's work is part of the renewals and the loops."""


@asynccontextmanager
async def temporary_cluster(nodes: int, *, in_all_roles: bool = False) -> AsyncIterator[MadeUpCluster]:
    with tempfile.TemporaryDirectory(prefix="veil-growth-") as directory:
        async with made_up_cluster(Path(directory), nodes, in_all_roles=in_all_roles) as cluster:
            yield cluster


async def run_replicas(cluster: MadeUpCluster, replicas: int) -> None:
    """Writes workloads with a Service each, and returns once the node shows and names their replicas."""
    names = [f"web-{at}" for at in range(replicas // REPLICAS_EACH)]
    cluster.write(*(cluster.workload(name, REPLICAS_EACH) for name in names), *map(cluster.service, names))
    for bound in cluster.bounds:
        cluster.report(bound)
    await asyncio.sleep(SETTLE_S)
    await cluster.play(asking=False)
    while cluster.parts.routing.service_directory.is_listening:  # a home node that has just started gives no names
        await cluster.play(asking=False)
    await cluster.play()
    assert cluster.parts.state.store.count("Instance") == replicas, "the node does not show all replicas"


async def write_costs(
    objects: int, *, nodes: int = 3, policies: int = 0, replicas: int = 0, writes: int = 21, meter: Meter = time.process_time
) -> dict[str, float]:
    """Returns the median cost of one write of each kind, from its block until the node has done all that follows from it.

    The ``objects`` before it are ConfigMaps, Workloads without replicas and their Services, in equal parts and in one namespace.
    Each of the ``policies`` selects one of these workloads. The ``replicas`` belong to further ones, and renew between writes.
    """
    async with temporary_cluster(nodes) as cluster:
        kinds = {"ConfigMap": cluster.config_map, "Workload": cluster.workload, "Service": cluster.service}
        cluster.write(*(make(f"old-{at}") for make in kinds.values() for at in range(objects // len(kinds))))
        cluster.write(*(cluster.policy(f"old-{at}") for at in range(policies)))
        if replicas:
            await run_replicas(cluster, replicas)
        await asyncio.sleep(SETTLE_S)
        costs: dict[str, list[float]] = {kind: [] for kind in kinds}
        for at in range(writes):
            if replicas:
                await cluster.play(asking=False)
            await asyncio.sleep(LISTED_S)  # so that each Service's write has the names read again
            for kind, make in kinds.items():
                change, began = make(name := f"new-{at}"), meter()
                cluster.write(change)
                await asyncio.sleep(SETTLE_S)
                costs[kind].append(meter() - began)
                cluster.parts.state.store.get(kind, NAMESPACE, name)
        return {kind: statistics.median(each) for kind, each in costs.items()}


async def home_load(nodes: int, replicas: int, *, periods: int, meter: Meter = time.process_time) -> dict[str, dict[str, float]]:
    """Returns a home node's work for each second, by its cause: while nothing changes, and while replicas do.

    While replicas change, one becomes unready each second. A block comes each second.
    """
    async with temporary_cluster(nodes) as cluster:
        await run_replicas(cluster, replicas)
        named = min(replicas, SERVICES_MAX * REPLICAS_EACH)
        assert cluster.answered_bytes > named * 32 * min(nodes - 1, replicas), "the node does not name all replicas"
        return {
            "steady": await load(cluster, periods, meter, HOME_CAUSES),
            "changing": await load(cluster, periods, meter, HOME_CAUSES, each_second=_make_one_unready),
        }


async def roles_load(nodes: int, replicas: int, *, periods: int) -> dict[str, dict[str, float]]:
    """Returns the same of a node in all roles. While replicas change, a workload with one replica comes each second."""
    async with temporary_cluster(nodes, in_all_roles=True) as cluster, in_roles(cluster, replicas):
        return {
            "steady": await load(cluster, periods, time.process_time, ROLES_CAUSES),
            "changing": await load(cluster, periods, time.process_time, ROLES_CAUSES, each_second=add_workload),
        }


@asynccontextmanager
async def in_roles(cluster: MadeUpCluster, replicas: int) -> AsyncIterator[None]:
    """Runs the replicas, and then the controller beside them. Its first sweep is over when the block begins."""
    await run_replicas(cluster, replicas)
    assert len(cluster.parts.replicas.placement.acting_shards()) == SHARDS, "the node does not coordinate all shards"
    async with running_controller(cluster.parts, lambda cause: cluster.switch(cause)):
        await cluster.play()
        await cluster.play()
        yield


def _make_one_unready(cluster: MadeUpCluster, second: int) -> None:
    cluster.write()
    cluster.report(cluster.bounds[second * 211 % len(cluster.bounds)], ready=False)


def add_workload(cluster: MadeUpCluster, second: int) -> None:
    cluster.write(cluster.workload(f"new-{second}", 1))
    cluster.report(cluster.bounds[-1])


async def load(
    cluster: MadeUpCluster,
    periods: int,
    meter: Meter,
    causes: Mapping[str, str],
    each_second: Callable[[MadeUpCluster, int], None] = lambda cluster, second: cluster.write(),
) -> dict[str, float]:
    """Returns the node's work for each second, by the names of ``causes``."""
    seconds, spent = round(periods * PERIOD_S), Counter[str]()
    cause, since = "", meter()

    def switch(to: str) -> None:
        nonlocal cause, since
        spent[cause] += (now := meter()) - since  # type: ignore[assignment]
        cause, since = to, now

    async def blocks() -> None:
        for second in range(seconds):
            each_second(cluster, second)
            await asyncio.sleep(1)

    async def others() -> None:
        for _ in range(periods):
            await cluster.play()

    cluster.switch, cluster.answered_bytes = switch, 0
    await asyncio.gather(blocks(), others())
    switch("")
    parts = {name: spent[cause] for name, cause in causes.items()}
    per_second = {name: value / seconds for name, value in {"all": sum(parts.values()), **parts}.items()}
    return per_second | {"names_mb_s": cluster.answered_bytes / seconds / 1e6}


def measure(*, objects: int, nodes: int, replicas: int, periods: int, writes: int) -> dict[str, Any]:
    """Returns all figures: milliseconds of processor time for a write, and cores for a home node."""
    sizes = ((100, 3), (objects, 3), (100, nodes))
    costs = {
        f"{many} objects, {among} nodes": in_virtual_time(write_costs(many, nodes=among, writes=writes)) for many, among in sizes
    }
    for many in (100, objects):
        policies = many // OBJECTS_PER_POLICY
        costs[f"{many} objects, {policies} policies"] = in_virtual_time(write_costs(many, policies=policies, writes=writes))
    many = min(replicas, WRITE_REPLICAS_MAX)
    costs[f"{many} replicas"] = in_virtual_time(write_costs(100, nodes=nodes, replicas=many, writes=writes))
    home = in_virtual_time(home_load(nodes, replicas, periods=periods))
    roles = in_virtual_time(roles_load(nodes, min(replicas, ROLES_REPLICAS_MAX), periods=periods))
    return {
        "write_cpu_ms": {size: {kind: round(cost * 1000, 2) for kind, cost in each.items()} for size, each in costs.items()},
        "home_nodes": nodes,
        "home_replicas": replicas,
        "home_cores": _rounded(home),
        "roles_replicas": min(replicas, ROLES_REPLICAS_MAX),
        "roles_cores": _rounded(roles),
    }


def _rounded(cores: Mapping[str, Mapping[str, float]]) -> dict[str, dict[str, float]]:
    return {state: {name: round(value, 3) for name, value in each.items()} for state, each in cores.items()}


def main(arguments: list[str] | None = None) -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.growth", description=__doc__)
    parser.add_argument("--objects", type=int, default=10_000, help="how many objects the large cluster has before a write")
    parser.add_argument("--nodes", type=int, default=1000)
    parser.add_argument("--replicas", type=int, default=30_000, help=f"all in one namespace, {REPLICAS_EACH} for each workload")
    parser.add_argument("--periods", type=int, default=6, help=f"for how many times {PERIOD_S:g} s the home node is measured")
    parser.add_argument("--short", action="store_true", help="the shortest form, with small sizes")
    parser.add_argument("--json", action="store_true")
    given = parser.parse_args(arguments)
    if given.short:
        found = measure(objects=200, nodes=10, replicas=50, periods=1, writes=3)
    else:
        found = measure(objects=given.objects, nodes=given.nodes, replicas=given.replicas, periods=given.periods, writes=21)
    if given.json:
        print(json.dumps(found))
        return
    titles = {
        "write_cpu_ms": "one write, CPU ms",
        "home_cores": "a home node, cores",
        "roles_cores": "a node in all roles, cores",
    }
    for field, title in titles.items():
        for row, figures in found[field].items():
            print(f"{title}, {row}: {', '.join(f'{name} {value:g}' for name, value in figures.items())}")


if __name__ == "__main__":
    collect_rarely()  # as a node does
    main()
