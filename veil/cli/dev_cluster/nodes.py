"""Starts one node of a development cluster with its containerd, and says when the node is ready."""

import asyncio
import socket
import sys
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

from veil.base import presence
from veil.base.settings.loading import ENV_FILE
from veil.cli.dev_cluster.layout import ClusterRecord, Layout, NodeRecord
from veil.cli.dev_cluster.processes import is_alive, record_of, spawn
from veil.cli.dev_cluster.steps import Steps
from veil.client.api import ApiClient
from veil.client.kinds import NODES
from veil.client.kubeconfig import KubeConfig
from veil.cluster.members_chain.status import chain_status
from veil.errors import ChainUnavailable, Conflict, NodeUnavailable, NotFound
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.images.busybox import build_busybox, load_busybox
from veil.node.founding.services import DetachedServices

CONTAINERD_NAMESPACE = "veil"
READY_TIMEOUT_S = 120.0
READY_NODES = 6
"""More nodes than these get more time in proportion: they start side by side on the same cores."""
POLL_S = 0.2
HOST_PORTS = "80,443,1024-65535"
"""The host ports that every workload may use, unless node.env says otherwise: all nodes are one person's.

Below 1024 it has only those of web servers, because nothing keeps a workload from a port that a program of the machine uses, such
as sshd.
"""


def containerd_of(layout: Layout, name: str) -> PrivateContainerd:
    """Returns the node's own containerd, running or not."""
    return PrivateContainerd(layout.containerd(name), layout.node(name) / "containerd.log")


async def make_containerds(layout: Layout, record: ClusterRecord, steps: Steps) -> None:
    """Gives each node of a new cluster its containerd, if that is the runtime."""
    if record.runtime == "containerd":
        with steps.step(f"containerd for each of {len(record.nodes)} nodes, with the busybox image"):
            layout.busybox.parent.mkdir(exist_ok=True)
            await asyncio.to_thread(build_busybox, layout.busybox)
            await asyncio.gather(*(start_containerd(layout, record, node.name) for node in record.nodes))


async def start_containerd(layout: Layout, record: ClusterRecord, name: str) -> PrivateContainerd:
    """Starts the node's containerd unless it runs, and loads the examples' image into it. Raises RuntimeUnavailable."""
    daemon = containerd_of(layout, name)
    record.put(record_of(f"{name}/containerd", await daemon.start()))
    layout.save(record)
    if presence.exists(layout.busybox):
        runtime = ContainerdRuntime(daemon.socket, namespace=CONTAINERD_NAMESPACE, snapshotter=daemon.snapshotter)
        await runtime.start_driver()
        try:
            await load_busybox(runtime, layout.busybox)
        finally:
            await runtime.close()
    return daemon


def start_node(layout: Layout, record: ClusterRecord, name: str) -> None:
    """Starts a plain cluster's node. Raises Conflict if a node that was started by hand runs in its directory."""
    _refuse_second_node(layout, name)
    command = [sys.executable, "-m", "veil", "node", "run", "--dir", str(layout.node(name))]
    (backup_folder := layout.root / "backups").mkdir(mode=0o700, exist_ok=True)
    settings = (layout.node(name) / ENV_FILE).read_text()
    defaults = {"VEIL_HOST_PORTS": HOST_PORTS, "VEIL_BACKUP_FOLDERS": str(backup_folder), "VEIL_KEY_EPOCHS": "any"}
    variables = {
        key: value for key, value in defaults.items() if f"{key}=" not in settings
    }  # also to clusters of earlier releases
    record.put(spawn(f"{name}/node", command, log=layout.node(name) / "node.log", env=variables))
    layout.save(record)


async def start_services(layout: Layout, record: ClusterRecord, name: str) -> bool:
    """Starts a founded machine's chain and node as `veil found` does. False if they ran already. Raises Conflict."""
    stopped_services = [service for service in layout.services if not runs(record, name, service)]
    if "node" in stopped_services:
        _refuse_second_node(layout, name)
    for service in stopped_services:
        await DetachedServices(layout.node(name)).start(service)
    return bool(stopped_services)


def _refuse_second_node(layout: Layout, name: str) -> None:
    if _answers(layout.node(name) / "api.sock"):
        raise Conflict(
            f"{name} is already running: it was started by hand, outside of `veil dev`",
            hint=f"end `veil node run --dir {layout.node(name)}`, then try again",
        )


def _answers(path: Path) -> bool:
    with socket.socket(socket.AF_UNIX) as client:
        return client.connect_ex(str(path)) == 0


def runs(record: ClusterRecord, name: str, service: str = "node") -> bool:
    """True if that process of the machine is alive."""
    process = record.process(f"{name}/{service}")
    return process is not None and is_alive(process)


def api_of(node: NodeRecord) -> ApiClient:
    return ApiClient(KubeConfig(server=f"unix://{Path(node.directory) / 'api.sock'}"))


OWN_CONDITION = "ChainSynced"
"""A node writes this condition about itself, together with all its other ones.

A Node object without it has only what other nodes see.
"""

MEANT = {
    ("Eligible", "Cordoned"),
    ("GuestDiskFixed", "HostDiskShown"),
    ("GuestDiskFixed", "GuestsOnHostDisk"),
    ("LimitsEnforced", "LimitMissing"),
    ("NotRolledBack", "RolledBack"),
}
"""A node is ready without these conditions: its operator wants the first unmet, and waiting does not mend the others."""


async def wait_ready(record: ClusterRecord, node: NodeRecord, *, but: Collection[str] = ()) -> None:
    """Waits until all of the node's conditions are met, except those in ``but``. Raises NodeUnavailable with the unmet ones."""
    missing = "the API does not answer"
    log_file = Path(node.directory) / "node.log"
    timeout_s = READY_TIMEOUT_S * max(1.0, len(record.nodes) / READY_NODES)
    deadline = asyncio.get_running_loop().time() + timeout_s
    async with api_of(node) as api:
        while asyncio.get_running_loop().time() < deadline:
            if not runs(record, node.name):
                raise NodeUnavailable(f"{node.name} ended", hint=f"see {log_file}")
            try:
                conditions = (await api.get(NODES, node.name)).get("status", {}).get("conditions", [])
                needed = [
                    entry for entry in conditions if (entry["type"], entry["reason"]) not in MEANT and entry["type"] not in but
                ]
                unmet = [entry for entry in needed if entry["status"] != "True"]
                if not unmet and any(entry["type"] == OWN_CONDITION for entry in conditions):
                    return
                missing = "; ".join(f"{entry['type']}: {entry['reason']} {entry['message']}" for entry in unmet) or missing
            except NodeUnavailable, NotFound:
                pass
            await asyncio.sleep(POLL_S)
    raise NodeUnavailable(f"{node.name} is not ready after {timeout_s:.0f} s: {missing}", hint=f"see {log_file}")


async def wait_for_blocks(node: NodeRecord) -> None:
    """Waits until the members' chain goes on at this machine. Raises NodeUnavailable."""
    with suppress(TimeoutError):
        async with asyncio.timeout(READY_TIMEOUT_S):
            while not await _has_blocks(Path(node.directory)):  # noqa: ASYNC110 - another process makes them
                await asyncio.sleep(POLL_S)
            return
    hint = f"see `veil status --dir {node.directory}`, and chain.log there"
    raise NodeUnavailable(f"{node.name} gets no blocks after {READY_TIMEOUT_S:.0f} s", hint=hint)


async def _has_blocks(directory: Path) -> bool:
    try:
        status = await chain_status(directory)
    except ChainUnavailable:
        return False
    return not (status.is_stopped or status.catching_up)
