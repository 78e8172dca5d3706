"""Removes a development cluster without a trace."""

import asyncio
import shutil
from pathlib import Path

from veil.cli.dev_cluster.access import end_access
from veil.cli.dev_cluster.containers import remove_from_machine
from veil.cli.dev_cluster.layout import ClusterRecord, Layout
from veil.cli.dev_cluster.processes import stop
from veil.cli.dev_cluster.steps import Steps
from veil.cluster.chain.devchain import DevChain
from veil.host.runtime.process import ProcessRuntime


def down(layout: Layout, steps: Steps) -> None:
    """Stops the nodes, then the containers, then the chain, and removes every file. Does nothing without a cluster."""
    record = layout.load()
    if record is None:
        steps.note(f"no cluster in {layout.root}")
        return
    with steps.step("nodes stopped"):
        stop(record.of_service("command"))  # those of a founding that was killed, which may still start services
        record = layout.existing()
        stop(record.of_service("node"))
    with steps.step("containers, mounts and cgroups removed"):
        asyncio.run(_remove_containers(layout, record))
    with steps.step("chain stopped, files removed"):
        asyncio.run(DevChain(layout.chain).stop())
        stop(record.processes)
        end_access(layout)
        shutil.rmtree(layout.root)


async def _remove_containers(layout: Layout, record: ClusterRecord) -> None:
    for node in record.nodes:
        if record.runtime == "containerd":
            await remove_from_machine(layout, node)
        else:
            runtime = ProcessRuntime(Path(node.directory) / "processes")
            await runtime.start_driver()
            await asyncio.gather(*(runtime.delete(container.id) for container in await runtime.list()))
            await runtime.close()
