"""Adds a node to a development cluster after its ceremony, so that it is in no committee. ``veil dev down`` removes it too."""

from collections.abc import Mapping

from veil.base.identity import Identity, peer_id_text
from veil.base.settings.loading import ENV_FILE, read_env_file, write_settings
from veil.base.types import Address
from veil.cli.dev_cluster.layout import ClusterRecord, Layout, NodeRecord
from veil.cli.dev_cluster.nodes import start_containerd, start_node, wait_ready
from veil.cli.dev_cluster.settings import SITE_PORTS, pod_network_of, subnet_of
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.model.wire.nodes import prove_possession


async def add_node(layout: Layout) -> str:
    """Returns its name once it is ready. It has the first node's settings, and a containerd of its own."""
    record = layout.existing()
    node = await register_node(layout, record)
    daemon = await start_containerd(layout, record, node.name)
    own = {
        "VEIL_CONTAINERD_SOCKET": str(daemon.socket),
        "VEIL_RUNC_ROOT": str(daemon.runc_root),
        "VEIL_CGROUP_PARENT": daemon.cgroup_parent,
        "VEIL_POD_NETWORK": str(pod_network_of(layout)),
        "VEIL_NETWORK_SUBNET": str(subnet_of(layout, len(record.nodes))),
        "VEIL_SITE_PORTS": ",".join(str(port + len(record.nodes)) for port in SITE_PORTS),
    }
    start_joiner(layout, record, node, own)
    await wait_ready(record, node)
    return node.name


async def register_node(layout: Layout, record: ClusterRecord) -> NodeRecord:
    """Makes the directory and keys of one more node, and has it registered and approved."""
    name = f"node-{len(record.nodes) + 1}"
    directory = layout.node(name)
    directory.mkdir(mode=0o700)
    identity, operator = Identity.generate(), LocalSigner.generate()
    identity.save(directory / "peer.key")
    operator.save(directory / "operator.key")
    node = NodeRecord(name=name, peer_id=peer_id_text(identity.peer_id), operator=operator.address, directory=str(directory))
    record.nodes.append(node)
    layout.save(record)
    await _register(layout, record, identity, operator)
    return node


def start_joiner(layout: Layout, record: ClusterRecord, node: NodeRecord, own: Mapping[str, str]) -> None:
    """Starts a registered node with the first node's settings, except for its ``own``."""
    first = read_env_file(layout.node(record.nodes[0].name) / ENV_FILE)
    write_settings(layout.node(node.name), {**first, "VEIL_NODE_NAME": node.name, "VEIL_NODE_PEERID": node.peer_id, **own})
    start_node(layout, record, node.name)


async def _register(layout: Layout, record: ClusterRecord, identity: Identity, operator: LocalSigner) -> None:
    await DevChain(layout.chain).fund(operator.address)
    own = RegistryChain(record.rpc_url, Address(record.contract), operator)
    admin = RegistryChain(record.rpc_url, Address(record.contract), LocalSigner.load(layout.root / "admin.key"))
    try:
        await own.start()
        await admin.start()
        proof = prove_possession(identity, own.cluster, operator.address)
        await own.register_node_with_proof(identity.peer_id, operator.address, proof)
        await admin.approve_node(identity.peer_id)
    finally:
        await own.close()
        await admin.close()
