"""Many short tasks, as a workflow engine runs them: ``python -m bench.tasks [--beside kubernetes] [--tasks 5000] [--json]``.

One client creates Pods that run ``true``, follows them by a watch, and deletes each when it has succeeded. It speaks to both APIs
over TLS. Every Pod has a network of its own. Veil's time and transactions include applying the TaskPool and placing its slots.
The clusters run one after the other, each alone on the machine, after one Pod that is not counted.
"""

import argparse
import asyncio
import json
import os
import sys
import time
from collections.abc import Callable, Sequence
from itertools import pairwise
from typing import Any

import psutil

from bench.apply import interrupt_once
from bench.kubernetes import cluster as kubernetes
from bench.mesh.wires import wires
from bench.rounds import Cluster
from veil.base.types import Secret
from veil.cli.dev_cluster.layout import Layout
from veil.cli.dev_cluster.status import status_of
from veil.client.api import ApiClient
from veil.client.kinds import PODS, TASKPOOLS, Obj
from veil.client.kubeconfig import KubeConfig, load
from veil.cluster.chain.endpoints.rpc import Rpc
from veil.errors import ContainerFailed
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE

NAMESPACE = "default"
TASK_DEADLINE_S = 300.0
PARTS = 10
"""Time and memory are also noted after each such part of the tasks."""

POOL = {
    "apiVersion": TASKPOOLS.api_version,
    "kind": TASKPOOLS.kind,
    "metadata": {"name": "bench"},
    "spec": {"selector": "app=bench", "maxSlots": 2, "slot": {"cpu": "400m", "memory": "512Mi"}},
}


def _pod(name: str) -> Obj:
    resources = {"requests": {"cpu": "20m", "memory": "16Mi"}}
    container = {"name": "main", "image": BUSYBOX_IMAGE, "command": ["true"], "resources": resources}
    spec = {"restartPolicy": "Never", "automountServiceAccountToken": False, "containers": [container]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": "bench"}}, "spec": spec}


async def run_tasks(
    api: ApiClient, names: Sequence[str], at_once: int, *, keeps: bool = False, on_end: Callable[[], None] = lambda: None
) -> None:
    """Returns when all have succeeded. Raises a group with ContainerFailed or TimeoutError."""
    ends: dict[str, asyncio.Future[Obj]] = {}
    left = iter(names)

    async def follow(since: str) -> None:
        while True:
            async for change in api.watch(PODS, NAMESPACE, since=since):
                metadata, status = change.object["metadata"], change.object.get("status", {})
                since = metadata["resourceVersion"]
                if status.get("phase") in ("Succeeded", "Failed") and metadata["name"] in ends:
                    ends.pop(metadata["name"]).set_result(status)

    async def work() -> None:
        for name in left:
            end = ends[name] = asyncio.get_running_loop().create_future()
            await api.create(PODS, _pod(name), NAMESPACE)
            if (status := await asyncio.wait_for(end, TASK_DEADLINE_S))["phase"] != "Succeeded":
                raise ContainerFailed(f"{name} has failed: {status}")
            if not keeps:
                await api.delete(PODS, name, NAMESPACE)
            on_end()

    async with asyncio.TaskGroup() as group:
        following = group.create_task(follow((await api.list(PODS, NAMESPACE))["metadata"]["resourceVersion"]))
        await asyncio.wait([group.create_task(work()) for _ in range(at_once)])
        following.cancel()


def _names(options: argparse.Namespace) -> list[str]:
    return [f"task-{number}" for number in range(options.tasks)]


async def on_veil(layout: Layout, options: argparse.Namespace) -> dict[str, Any]:
    """Returns Veil's fields."""
    nodes = [psutil.Process(node["pids"]["node"]) for node in status_of(layout)["nodes"]]
    part, ends_s, memory = max(1, options.tasks // PARTS), list[float](), list[int]()

    def ended() -> None:
        ends_s.append(time.monotonic())
        if len(ends_s) % part == 0:
            memory.append(sum(node.memory_info().rss for node in nodes) >> 20)

    async with ApiClient(load(layout.kubeconfig)) as api:
        await run_tasks(api, ["first"], 1)
        first_block, _ = await _transactions(layout, sys.maxsize)
        began_s = time.monotonic()
        await api.create(TASKPOOLS, POOL, NAMESPACE)
        await run_tasks(api, _names(options), options.at_once, keeps=options.keep, on_end=ended)
        await api.delete(TASKPOOLS, "bench", NAMESPACE)
    _, transactions = await _transactions(layout, first_block)
    marks_s = [began_s, *ends_s[part - 1 :: part]]
    return {
        "tasks_s": round(ends_s[-1] - began_s, 2),
        "transactions": transactions,
        "transactions_per_task": round(transactions / options.tasks, 4),
        "task_ms_by_part": [round(1000 * (end_s - start_s) / part) for start_s, end_s in pairwise(marks_s)],
        "nodes_rss_mib_by_part": memory,
    }


async def _transactions(layout: Layout, after_block: int) -> tuple[int, int]:
    """Returns the newest block, and how many transactions of any account have followed ``after_block``."""
    rpc = Rpc(layout.existing().rpc_url)
    try:
        newest = int(await rpc.call(str, "eth_blockNumber"), 16)
        blocks = range(after_block + 1, newest + 1)
        return newest, sum([int(await rpc.call(str, "eth_getBlockTransactionCountByNumber", hex(one)), 16) for one in blocks])
    finally:
        await rpc.close()


def on_kubernetes(options: argparse.Namespace) -> float:
    """Returns Kubernetes' seconds."""

    async def timed(config: KubeConfig) -> float:
        async with ApiClient(config) as api:
            await run_tasks(api, ["first"], 1)
            began_s = time.monotonic()
            await run_tasks(api, _names(options), options.at_once, keeps=options.keep)
            return round(time.monotonic() - began_s, 2)

    with wires() as network, kubernetes.kubernetes(network) as cluster:
        cluster.kubectl("create", "serviceaccount", "bench")
        cluster.kubectl("create", "rolebinding", "bench", "--clusterrole=cluster-admin", f"--serviceaccount={NAMESPACE}:bench")
        token = Secret(cluster.kubectl("create", "token", "bench", "--duration=24h").strip().encode())
        server, authority = f"https://{cluster.control.wire.address}:6443", (cluster.directory / "ca.crt").read_text()
        with cluster.control.wire.inside():
            return asyncio.run(timed(KubeConfig(server=server, ca_pem=authority, token=token)))


def measure(options: argparse.Namespace) -> dict[str, Any]:
    """Returns all fields."""
    fields: dict[str, Any] = {"tasks": options.tasks, "at_once": options.at_once, "cores": len(os.sched_getaffinity(0))}
    fields["load_average"] = round(os.getloadavg()[0], 2)
    with Cluster("containerd") as cluster:
        fields |= asyncio.run(on_veil(Layout(cluster.directory), options))
    if options.beside:
        theirs_s = on_kubernetes(options)
        fields |= {"tasks_kubernetes_s": theirs_s, "tasks_vs_kubernetes": round(fields["tasks_s"] / theirs_s, 2)}
    return fields


def parse(arguments: Sequence[str]) -> argparse.Namespace:
    """Exits with 2 where the options are wrong, or Kubernetes cannot run here."""
    parser = argparse.ArgumentParser(prog="python -m bench.tasks", description="Many short tasks in a TaskPool.")
    parser.add_argument("--beside", choices=["kubernetes"], help="run the same Pods there afterwards")
    parser.add_argument("--tasks", type=int, default=500, help="how many Pods")
    parser.add_argument("--at-once", type=int, default=20, help="how many of them at a time")
    parser.add_argument("--keep", action="store_true", help="delete no finished Pod")
    parser.add_argument("--json", action="store_true", help="one line of JSON")
    options = parser.parse_args(arguments)
    if options.tasks < 1 or options.at_once < 1:
        parser.error("--tasks and --at-once: at least 1")
    if options.beside and (reason := kubernetes.unavailable()):
        parser.error(f"--beside kubernetes: {reason}")
    return options


def main() -> None:
    options = parse(sys.argv[1:])
    interrupt_once()
    fields = measure(options)
    print(json.dumps(fields) if options.json else "\n".join(f"{name:24}{value}" for name, value in fields.items()))


if __name__ == "__main__":
    main()
