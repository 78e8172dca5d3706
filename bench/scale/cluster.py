"""A cluster on this machine with production keys and timeouts, and what a user does with it."""

import asyncio
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from bench.joiner import register_node, start_joiner
from bench.scale.distance import Relays, relays
from veil.cli.dev_cluster.containers import end_containers
from veil.cli.dev_cluster.down import down
from veil.cli.dev_cluster.layout import Layout, NodeRecord
from veil.cli.dev_cluster.needed import check_memory
from veil.cli.dev_cluster.nodes import api_of, start_node
from veil.cli.dev_cluster.settings import DevPlan
from veil.cli.dev_cluster.status import status_of
from veil.cli.dev_cluster.steps import Steps
from veil.cli.dev_cluster.up import up
from veil.client.kinds import INSTANCES, NODES, WORKLOADS, Obj, Resource
from veil.errors import NodeUnavailable, VeilError
from veil.secrecy.ceremony.keyplan import KeyPlan

MEMBERS = 3
KEYS = KeyPlan(members=MEMBERS, threshold=2, parameters="flooded", candidates=(4, 8, 16))
NODE_CORES = 2 / 3
"""What each node believes it has, however many nodes share the machine."""

NAMESPACE = "default"


@dataclass(frozen=True, slots=True)
class ScaleCluster:
    """Acts through the API of the first node, which is the namespace's home node."""

    layout: Layout
    relays: Relays | None = None

    @property
    def nodes(self) -> list[NodeRecord]:
        return self.layout.existing().nodes

    def settings(self, name: str) -> dict[str, str]:
        """Returns how a node's settings differ from those of a development cluster."""
        share = NODE_CORES / len(os.sched_getaffinity(0))
        announced = {"VEIL_LIBP2P_ANNOUNCE": self.relays.add(self.layout.node(name) / "mesh-ports")} if self.relays else {}
        return {"VEIL_PRESET": "lan", "VEIL_CAPACITY_SHARE": f"{share:.4f}", **announced}

    def apply(self, objects: Sequence[Obj], limit_s: float) -> None:
        """Runs one ``veil apply``. Raises NodeUnavailable."""
        self._veil("apply", "-f", "-", given="\n---\n".join(map(json.dumps, objects)), limit_s=limit_s)

    def delete_workloads(self, limit_s: float) -> None:
        """Raises NodeUnavailable."""
        self._veil("delete", "workloads", "--all", given="", limit_s=limit_s)

    def workloads(self) -> list[Obj]:
        return asyncio.run(self._list(WORKLOADS))

    def instances(self) -> list[Obj]:
        return asyncio.run(self._list(INSTANCES))

    def unmet(self, node: NodeRecord) -> list[str]:
        """Returns the conditions that a node reports as unmet, each with its message."""
        try:
            conditions = asyncio.run(_conditions(node))
        except VeilError:
            return ["its API does not answer"]
        unmet = [f"{one['type']}: {one['message']}" for one in conditions if one["status"] != "True"]
        return unmet if any(one["type"] == "KeysReady" for one in conditions) else ["it has not reported yet"]

    def join(self, count: int, settings: Mapping[str, str]) -> list[NodeRecord]:
        """Registers so many nodes, and then starts them all. Raises LimitExceeded if they do not fit into memory."""
        check_memory(count)
        record = self.layout.existing()
        nodes = [asyncio.run(register_node(self.layout, record)) for _ in range(count)]
        for node in nodes:
            start_joiner(self.layout, record, node, {**self.settings(node.name), **settings})
        return nodes

    def kill(self, node: NodeRecord) -> None:
        """Ends the node's processes and containers, as a power cut does."""
        pids = next(one["pids"] for one in status_of(self.layout)["nodes"] if one["name"] == node.name)
        for pid in pids.values():
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        asyncio.run(end_containers(self.layout, self.layout.existing().runtime, node))

    def restart(self, node: NodeRecord) -> None:
        start_node(self.layout, self.layout.existing(), node.name)

    async def _list(self, kind: Resource) -> list[Obj]:
        async with api_of(self.nodes[0]) as api:
            return list((await api.list(kind, NAMESPACE))["items"])

    def _veil(self, *words: str, given: str, limit_s: float) -> None:
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("VEIL_") and name != "KUBECONFIG"}
        environment = inherited | {"VEIL_KUBECONFIG": str(self.layout.kubeconfig)}
        command = [sys.executable, "-m", "veil", *words]
        try:
            done = subprocess.run(command, input=given, env=environment, capture_output=True, text=True, timeout=limit_s)
        except subprocess.TimeoutExpired as error:
            raise NodeUnavailable(f"veil {words[0]} took over {limit_s:.0f} s") from error
        if done.returncode:
            raise NodeUnavailable(f"veil {words[0]} ended with {done.returncode}: {done.stderr[-300:].strip()}")


async def _conditions(node: NodeRecord) -> list[Obj]:
    async with api_of(node) as api:
        return list((await api.get(NODES, node.name)).get("status", {}).get("conditions", []))


@contextmanager
def scale_cluster(nodes: int, *, round_trip_s: float, logs: Path | None, steps: Steps) -> Iterator[ScaleCluster]:
    """Yields a cluster whose nodes are ready, and removes it afterwards. The nodes' logs are copied to ``logs`` before."""
    with ExitStack() as stack:
        layout = Layout(Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="veil-scale-"))) / "c")
        cluster = ScaleCluster(layout, stack.enter_context(relays(round_trip_s)) if round_trip_s else None)
        stack.callback(down, layout, steps)
        if logs is not None:
            stack.callback(_copy_logs, layout, logs)
        asyncio.run(up(layout, DevPlan(nodes=nodes, runtime="process", keys=KEYS, settings=cluster.settings), steps))
        yield cluster


def _copy_logs(layout: Layout, target: Path) -> None:
    target.mkdir(parents=True, exist_ok=True)
    for log in layout.root.glob("nodes/*/node.log"):
        shutil.copyfile(log, target / f"{log.parent.name}.log")
