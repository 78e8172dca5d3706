"""Restarts the stopped parts of a development cluster: after `veil dev stop`, a kill, a power cut or a reboot."""

import asyncio

from veil.base import presence
from veil.cli.dev_cluster.access import give_access, say_how_to_go_on
from veil.cli.dev_cluster.layout import ClusterRecord, Layout, NodeRecord
from veil.cli.dev_cluster.nodes import (
    containerd_of,
    runs,
    start_containerd,
    start_node,
    start_services,
    wait_for_blocks,
    wait_ready,
)
from veil.cli.dev_cluster.processes import record_of
from veil.cli.dev_cluster.steps import Steps
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.endpoints.rpc import Rpc
from veil.errors import ConfigInvalid, NotFound

NEEDS_OTHERS = ("MeshJoined",)
"""The conditions that a node cannot meet alone."""


async def start(layout: Layout, steps: Steps, name: str = "") -> None:
    """Starts what does not run, or only the node ``name`` and what it needs, and waits until it is ready.

    Raises NotFound, ConfigInvalid (never completed, a port taken, the chain's state lost), Conflict (a node was started by hand),
    Unavailable.
    """
    layout.existing()
    with layout.locked():
        record = layout.existing()
        nodes = chosen_nodes(layout, record, name)
        if not await _start(layout, record, nodes, steps):
            steps.note(f"{name or f'the cluster in {layout.root}'} runs already")
    record = layout.existing()
    stopped_nodes = [node.name for node in record.nodes if not runs(record, node.name)]
    if stopped_nodes and layout.has_members_chain:
        steps.note(f"{name} is started, but the members' chain may wait for {' and '.join(stopped_nodes)}")
        steps.note(f"`{layout.command('start')}` starts all machines, and waits until they are ready")
        return
    is_alone = len(record.nodes) - len(stopped_nodes) == 1
    for node in nodes:
        with steps.step(f"{node.name} ready"):
            if layout.has_members_chain:
                await wait_for_blocks(node)
            await wait_ready(record, node, but=NEEDS_OTHERS if is_alone else ())
    if nodes[0] is record.nodes[0]:
        give_access(layout, layout.node(nodes[0].name), steps)
    if not name:
        say_how_to_go_on(layout, steps)


async def _start(layout: Layout, record: ClusterRecord, nodes: list[NodeRecord], steps: Steps) -> bool:
    """Starts the chain, containerds and nodes that do not run. Returns False if all of them ran already."""
    chain_started = await _start_chain(layout, record, steps)
    containerds_started = await _start_containerds(layout, record, nodes, steps)
    if layout.is_founded:
        return any([await start_services(layout, record, node.name) for node in nodes]) or chain_started or containerds_started
    stopped_nodes = [node for node in nodes if not runs(record, node.name)]
    for node in stopped_nodes:
        start_node(layout, record, node.name)
    return chain_started or containerds_started or bool(stopped_nodes)


def chosen_nodes(layout: Layout, record: ClusterRecord, name: str) -> list[NodeRecord]:
    """Returns the node ``name``, or all if that is empty. Raises NotFound, ConfigInvalid."""
    if not record.nodes or not presence.exists(layout.kubeconfig):
        raise ConfigInvalid(
            f"the cluster in {layout.root} was never completed: its `veil dev up` failed or was interrupted",
            hint=f"start over with `{layout.command('up --replace')}`",
        )
    nodes = [node for node in record.nodes if name in ("", node.name)]
    if not nodes:
        raise NotFound(f"no node {name} in {layout.root}", hint=f"there are {', '.join(node.name for node in record.nodes)}")
    return nodes


async def _start_chain(layout: Layout, record: ClusterRecord, steps: Steps) -> bool:
    """Starts anvil on its earlier port, which the nodes' settings name. Returns False if there was nothing to start."""
    chain = DevChain(layout.chain)
    if layout.has_members_chain or chain.running():
        return False
    with steps.step(f"chain at {record.rpc_url}"):
        await chain.start()
        record.put(record_of("chain", chain.pid))
        layout.save(record)
        await _check_registry(layout, record)
    return True


async def _check_registry(layout: Layout, record: ClusterRecord) -> None:
    rpc = Rpc(record.rpc_url)
    try:
        code = await rpc.call(str, "eth_getCode", record.contract, "latest")
    finally:
        await rpc.close()
    if code == "0x":
        raise ConfigInvalid(
            f"the chain came back without the registry {record.contract}: its state in {layout.chain} is lost",
            hint=f"put a backup of that directory there, or start over with `{layout.command('up --replace')}`",
        )


async def _start_containerds(layout: Layout, record: ClusterRecord, nodes: list[NodeRecord], steps: Steps) -> bool:
    if record.runtime != "containerd":
        return False
    stopped_names = [node.name for node in nodes if containerd_of(layout, node.name).process is None]
    if stopped_names:
        with steps.step(f"containerd for {', '.join(stopped_names)}"):
            await asyncio.gather(*(start_containerd(layout, record, name) for name in stopped_names))
    return bool(stopped_names)
