"""Creates a development cluster step by step. Each step uses what an operator of a real cluster would use."""

import asyncio
import hashlib
import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from ipaddress import IPv4Network
from pathlib import Path

from veil.agent.network.own_block import routes_into
from veil.ceremony.keyplan import KeyPlan
from veil.chain.client import RegistryChain
from veil.chain.devchain import DevChain
from veil.chain.governance.deploy import deploy_registry
from veil.chain.records import Right
from veil.chain.transactions.signer import LocalSigner
from veil.client.kinds import CORE_NAMESPACES
from veil.config import MeshLimits, write_settings
from veil.dev.access import give_access, say_how_to_go_on
from veil.dev.keys import publish_epoch, run_dev_ceremony
from veil.dev.layout import ClusterRecord, Layout, NodeRecord
from veil.dev.needed import check_machine, check_memory
from veil.dev.nodes import CONTAINERD_NAMESPACE, api_of, containerd_of, start_containerd, start_node, wait_ready
from veil.dev.processes import is_alive, record_of
from veil.dev.steps import Steps
from veil.errors import ConfigInvalid
from veil.identity import Identity, peer_id_text
from veil.outbound.routes import ROUTES
from veil.runtime.images.busybox import build_busybox
from veil.types import Address, Secret
from veil.wire.dealers import ONE_DEALER
from veil.wire.nodes import prove_possession
from veil.wire.objects import namespace_id
from veil.wire.policy import NEW_CLUSTER, changed, write_policy

FUNDS_ETHER = 1000
POD_NETWORKS = [*IPv4Network("10.128.0.0/9").subnets(new_prefix=12), *IPv4Network("100.64.0.0/11").subnets(new_prefix=12)]

SUBNETS_FROM = 64
"""Containers of development clusters have addresses from 10.64.0.0 to 10.127.255.255."""

SITE_PORTS = (8080, 8440)
"""A node's sites are at these and its number: node-1's at 8081 and 8441."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DevPlan:
    """What is to be brought up."""

    nodes: int
    runtime: str
    capture: bool = False
    keys: KeyPlan | None = None
    """None for development keys."""
    settings: Callable[[str], Mapping[str, str]] = lambda _name: {}
    """Returns the settings of a node, by its name, that replace those of a development cluster."""


@dataclass(slots=True)
class _Member:
    """A node being set up."""

    name: str
    identity: Identity
    operator: LocalSigner
    directory: Path


async def up(layout: Layout, plan: DevPlan, steps: Steps) -> None:
    """Bring a cluster up in ``layout``. Raises ConfigInvalid when one is there, or when this machine cannot run it."""
    _check(layout, plan, steps)
    record = ClusterRecord(runtime=plan.runtime)
    layout.root.mkdir(parents=True, exist_ok=True)
    layout.save(record)
    members = [_new_member(layout, index) for index in range(1, plan.nodes + 1)]
    record.nodes = [
        NodeRecord(
            name=member.name,
            peer_id=peer_id_text(member.identity.peer_id),
            operator=member.operator.address,
            directory=str(member.directory),
        )
        for member in members
    ]
    directories = {member.identity.peer_id: member.directory for member in members}
    ceremony = asyncio.create_task(run_dev_ceremony(directories, plan.keys))
    try:
        with steps.step("chain and registry"):
            admin = await _chain(layout, record, members)
        if plan.runtime == "containerd":
            with steps.step(f"containerd for each of {plan.nodes} nodes, with the busybox image"):
                await _containerds(layout, record, members)
        with steps.step("nodes registered with proof of possession, approved, started"):
            await _register(record, members, admin)
            for member in members:
                _start_node(layout, record, plan, member)
        with steps.step("key ceremony: keys made, shares sealed to the nodes, secret destroyed, epoch published"):
            await publish_epoch(await ceremony, admin, blobs=members[0].directory / "blobs")
        steps.note(f"the keys have one dealer: {ONE_DEALER}")
        await admin.close()
    except BaseException:
        ceremony.cancel()
        raise
    for node in record.nodes:
        with steps.step(f"{node.name} ready"):
            await wait_ready(record, node)
    with steps.step("namespace default, home node node-1"):
        await _namespace(record, members)
    give_access(layout, members[0].directory, steps)
    say_how_to_go_on(layout, steps)


def _check(layout: Layout, plan: DevPlan, steps: Steps) -> None:
    layout.check(plan.nodes)
    known = layout.load()
    if known is not None:
        living = sum(is_alive(process) for process in known.processes)
        raise ConfigInvalid(
            f"a cluster is already in {layout.root} ({living} processes running)",
            hint=f"see it with `{layout.command('status')}`, bring it back with `{layout.command('start')}`, "
            f"remove it with `{layout.command('down')}`, or give --replace",
        )
    if layout.root.exists() and any(layout.root.iterdir()):
        raise ConfigInvalid(
            f"{layout.root} is not empty, and `veil dev down` would remove it with everything in it",
            hint="give a directory of its own with --dir",
        )
    check_machine(plan.runtime)
    check_memory(plan.nodes)
    if plan.runtime == "process":
        steps.note(
            "NOT ISOLATED: containers are plain processes of this machine, with your rights. For trying out only.",
            style="bold red",
        )


def _new_member(layout: Layout, index: int) -> _Member:
    name = f"node-{index}"
    directory = layout.node(name)
    directory.mkdir(parents=True, mode=0o700)
    identity = Identity.generate()
    identity.save(directory / "peer.key")
    operator = LocalSigner(Secret(os.urandom(32)))
    operator.save(directory / "operator.key")
    return _Member(name, identity, operator, directory)


async def _chain(layout: Layout, record: ClusterRecord, members: list[_Member]) -> RegistryChain:
    chain = DevChain(layout.chain)
    await chain.start()
    record.rpc_url = chain.rpc_url
    record.put(record_of("chain", chain.pid))
    layout.save(record)
    signer = LocalSigner(Secret(os.urandom(32)))
    signer.save(layout.root / "admin.key")
    for account in [signer.address, *(member.operator.address for member in members)]:
        await chain.fund(account, FUNDS_ETHER)
    contract, block = await deploy_registry(chain.rpc_url, signer, signer.address)
    record.contract, record.contract_block = contract, block
    layout.save(record)
    admin = RegistryChain(chain.rpc_url, contract, signer)
    await admin.start()
    await admin.set_policy(write_policy(changed(NEW_CLUSTER, {"notice_s": 0})))  # all nodes are one person's
    return admin


async def _containerds(layout: Layout, record: ClusterRecord, members: list[_Member]) -> None:
    layout.busybox.parent.mkdir(exist_ok=True)
    await asyncio.to_thread(build_busybox, layout.busybox)
    await asyncio.gather(*(start_containerd(layout, record, member.name) for member in members))


async def _register(record: ClusterRecord, members: list[_Member], admin: RegistryChain) -> None:
    async def register(member: _Member) -> None:
        chain = RegistryChain(record.rpc_url, Address(record.contract), member.operator)
        await chain.start()
        proof = prove_possession(member.identity, chain.cluster, member.operator.address)
        await chain.register_node_with_proof(member.identity.peer_id, member.operator.address, proof)
        await chain.close()

    await asyncio.gather(*(register(member) for member in members))
    for member in members:
        await admin.approve_node(member.identity.peer_id)


def subnet_of(layout: Layout, number: int) -> IPv4Network:
    """Returns a node's subnet. Those of a cluster follow each other, from a place that depends on the cluster's directory."""
    first, second = divmod(int.from_bytes(hashlib.sha256(bytes(layout.root.resolve())).digest()[:2]) + number, 256)
    return IPv4Network(f"10.{SUBNETS_FROM + first % SUBNETS_FROM}.{second}.0/24")


def pod_network_of(layout: Layout) -> IPv4Network:
    """Returns one of POD_NETWORKS by the cluster's directory, if possible one that no route of this machine leads into."""
    free = [network for network in POD_NETWORKS if not routes_into(network, ROUTES)] or POD_NETWORKS
    return max(free, key=lambda network: hashlib.sha256(f"{layout.root.resolve()} {network}".encode()).digest())


def _start_node(layout: Layout, record: ClusterRecord, plan: DevPlan, member: _Member) -> None:
    settings = {
        "VEIL_NODE_NAME": member.name,
        "VEIL_NODE_PEERID": peer_id_text(member.identity.peer_id),
        "VEIL_CHAIN_RPC": record.rpc_url,
        "VEIL_CONTRACT_ADDRESS": record.contract,
        "VEIL_CONTRACT_BLOCK": str(record.contract_block),
        "VEIL_RUNTIME": plan.runtime,
        "VEIL_CAPACITY_SHARE": f"{1 / plan.nodes:.4f}",
        "VEIL_EVALUATOR_THREADS": str(max(1, len(os.sched_getaffinity(0)) // plan.nodes)),
        "VEIL_PRESET": "dev",
        "VEIL_KEY_EPOCHS": "any",
        "VEIL_FINALITY": "latest",
        "VEIL_GIT_PATHS": "/",
        "VEIL_GIT_HOSTS": "*",
        "VEIL_REGISTRY_HOSTS": "*",
    }
    if plan.runtime == "containerd":
        daemon, number = containerd_of(layout, member.name), int(member.name.rpartition("-")[2])
        settings |= {
            "VEIL_CONTAINERD_SOCKET": str(daemon.socket),
            "VEIL_CONTAINERD_NAMESPACE": CONTAINERD_NAMESPACE,
            "VEIL_CONTAINERD_SNAPSHOTTER": daemon.snapshotter,
            "VEIL_RUNC_ROOT": str(daemon.runc_root),
            "VEIL_CGROUP_PARENT": daemon.cgroup_parent,
            "VEIL_NETWORK_SUBNET": str(subnet_of(layout, number)),
            "VEIL_POD_NETWORK": str(pod_network_of(layout)),
            "VEIL_SERVICES_LISTEN": "127.0.0.1:0",
            "VEIL_SITE_PORTS": ",".join(str(port + number) for port in SITE_PORTS),
        }
    if plan.nodes > MeshLimits().handshake_burst // 2:  # all nodes dial from one address
        settings["VEIL_MESH_HANDSHAKE_BURST"] = str(2 * plan.nodes)
    if plan.capture:
        settings["VEIL_MESH_CAPTURE"] = str(member.directory / "capture.bin")
    write_settings(member.directory, {**settings, **plan.settings(member.name)})
    start_node(layout, record, member.name)


async def _namespace(record: ClusterRecord, members: list[_Member]) -> None:
    home = members[0]
    namespace = {
        "apiVersion": "v1",
        "kind": "Namespace",
        "metadata": {"name": "default"},
        "spec": {"homePeers": [peer_id_text(home.identity.peer_id)]},
    }
    async with api_of(record.nodes[0]) as api:
        await api.create(CORE_NAMESPACES, namespace)
    chain = RegistryChain(record.rpc_url, Address(record.contract), home.operator)
    await chain.start()
    half = namespace_id("default")
    for other in members[1:]:
        await chain.set_access(half, other.operator.address, Right.WRITE)
    await chain.close()
