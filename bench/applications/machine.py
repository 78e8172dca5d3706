"""A development cluster on machines that have what the sets ask for: ``python -m bench.applications.machine DIR``.

Its nodes believe that their machine has 24 processors, 96 GiB of memory and two GPUs for each: as the images are small programs,
so the hardware is a word. Devices that take everything are in the GPUs' place. Their operators give what monitoring asks for: the
machine's network, its files to read. All else is as `veil dev up` has it. `veil dev stop --dir DIR` keeps it for the next time,
and `veil dev down --dir DIR` removes it.
"""

import argparse
import asyncio
import json
import sys
from pathlib import Path

from veil.base.settings.loading import ENV_FILE
from veil.base.types import Figures
from veil.cli.dev_cluster import start, up
from veil.cli.dev_cluster.layout import ClusterRecord, Layout
from veil.cli.dev_cluster.processes import spawn
from veil.cli.dev_cluster.settings import DevPlan
from veil.cli.dev_cluster.steps import Steps
from veil.cli.main import run
from veil.host.agent.machine import capacity
from veil.host.runtime.machine.mounts import mount_tmpfs

NODES = 3
NFS_BYTES = 1 << 20
STAND_INS = ("/dev/null", "/dev/zero")
GIVEN = {
    "VEIL_HOST_PORTS": "1-65535",
    "VEIL_HOST_NETWORK": "yes",
    "VEIL_HOST_PID": "yes",
    "VEIL_HOST_PATHS": "/,/sys",
    "VEIL_NODE_LABELS": "gpu=l4,kubernetes.io/os=linux",
}


NFS_SERVER, NFS_EXPORTS = "192.0.2.10", ("backups", "films", "home-assistant", "kimai", "sites")
"""Of the sets. Memory is mounted in their place: that a server is there is its operator's affair."""


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.applications.machine", description=__doc__)
    parser.add_argument("directory", type=Path, metavar="DIR")
    parser.add_argument("--node", action="store_true", help="run the node of this directory")
    parser.add_argument("--nodes", type=int, default=NODES)
    arguments = parser.parse_args()
    directory = arguments.directory.resolve()
    if arguments.node:
        _run_node(directory)
    vars(up)["start_node"] = vars(start)["start_node"] = _start_node
    if Layout(directory).record.exists():
        asyncio.run(start.start(Layout(directory), Steps(), ""))
    else:
        asyncio.run(up.up(Layout(directory), DevPlan(nodes=arguments.nodes, runtime="containerd"), Steps()))


def _start_node(layout: Layout, record: ClusterRecord, name: str) -> None:
    """In the place of :func:`veil.cli.dev_cluster.nodes.start_node`."""
    directory = layout.node(name)
    said = (directory / ENV_FILE).read_text()
    mounts = {f"{NFS_SERVER}:/export/{name}": directory / "nfs" / name for name in NFS_EXPORTS}
    for point in mounts.values():
        if not point.is_mount():
            point.mkdir(parents=True, exist_ok=True)
            mount_tmpfs(point, NFS_BYTES)
    given = GIVEN | {"VEIL_NFS_MOUNTS": ",".join(f"{export}={point}" for export, point in mounts.items())}
    given["VEIL_CDI_DIRS"] = str(directory / "cdi")
    _describe_gpus(directory / "cdi")
    lines = [f"{variable}={value}\n" for variable, value in given.items() if f"{variable}=" not in said]
    (directory / ENV_FILE).write_text(said + "".join(lines))
    command = [sys.executable, "-m", "bench.applications.machine", "--node", str(directory)]
    record.put(spawn(f"{name}/node", command, log=directory / "node.log"))
    layout.save(record)


def _run_node(directory: Path) -> None:
    """What a node looks at is replaced before any of its parts has it."""
    capacity.measure_machine = _measured
    sys.exit(run(["node", "run", "--dir", str(directory)]))


def _measured(path: Path, *, gpu_count: int = 0) -> Figures:
    """Of the whole machine. Each node has a third of it, and of what is left over nothing."""
    return Figures(
        cpu_milli=24_000, memory_bytes=96 << 30, disk_bytes=1 << 40, gpu_count=gpu_count and NODES * len(STAND_INS) + 1
    )


def _describe_gpus(folder: Path) -> None:
    nodes = [{"path": f"/dev/nvidia{number}", "hostPath": path} for number, path in enumerate(STAND_INS)]
    devices = [{"name": str(number), "containerEdits": {"deviceNodes": [node]}} for number, node in enumerate(nodes)]
    folder.mkdir(exist_ok=True)
    (folder / "gpus.json").write_text(json.dumps({"cdiVersion": "0.5.0", "kind": "nvidia.com/gpu", "devices": devices}))


if __name__ == "__main__":
    main()
