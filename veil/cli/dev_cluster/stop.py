"""Stops a development cluster so that `veil dev start` brings it back.

Nodes end first, so that none of them sees containers end and places their replicas again. The chain ends last, when nothing
writes to it.
"""

import asyncio

from veil.cli.dev_cluster.containers import end_containers, has_containers
from veil.cli.dev_cluster.layout import ClusterRecord, Layout
from veil.cli.dev_cluster.processes import is_alive
from veil.cli.dev_cluster.processes import stop as stop_processes
from veil.cli.dev_cluster.start import chosen_nodes
from veil.cli.dev_cluster.steps import Steps
from veil.cluster.chain.devchain import DevChain

CHAIN_GRACE_S = 60.0
"""How long a chain service may take to stop. Its validator withdraws before its programs stop."""


async def stop(layout: Layout, steps: Steps) -> None:
    """Ends all that runs, also what a kill has left. Every file stays. Raises NotFound, ConfigInvalid."""
    layout.existing()
    with layout.locked():
        record = layout.existing()
        if not await _anything_runs(layout, record):
            steps.note(f"the cluster in {layout.root} is stopped already")
            return
        with steps.step("nodes stopped"):
            await asyncio.to_thread(stop_processes, record.of_service("node"))
        with steps.step("containers ended, each within its grace period"):
            await asyncio.gather(*(end_containers(layout, record.runtime, node) for node in record.nodes))
        with steps.step("chain stopped, its state written"):
            await DevChain(layout.chain).stop()
            await asyncio.to_thread(stop_processes, record.of_service("chain"), grace_s=CHAIN_GRACE_S)
        steps.note(f"`{layout.command('start')}` brings the cluster back")


async def stop_node(layout: Layout, steps: Steps, name: str) -> None:
    """Ends one node, its containers and its validator, as a shutdown of its machine would. Raises NotFound, ConfigInvalid."""
    layout.existing()
    with layout.locked():
        record = layout.existing()
        (node,) = chosen_nodes(layout, record, name)
        with steps.step(f"{name} and its containers stopped"):
            await asyncio.to_thread(stop_processes, [process for process in record.processes if process.role == f"{name}/node"])
            await end_containers(layout, record.runtime, node)
        if validator := record.process(f"{name}/chain"):
            with steps.step("its part of the members' chain stopped"):
                await asyncio.to_thread(stop_processes, [validator], grace_s=CHAIN_GRACE_S)
            steps.note("the chain goes on while the other two machines run: see `veil status`")
        steps.note(f"`{layout.command(f'start {name}')}` brings it back")


async def _anything_runs(layout: Layout, record: ClusterRecord) -> bool:
    if any(is_alive(process) for process in record.processes) or DevChain(layout.chain).running():
        return True
    return any([await has_containers(layout, record.runtime, node) for node in record.nodes])
