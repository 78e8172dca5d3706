"""Says how the nodes of a development cluster differ from nodes on machines of their own."""

import hashlib
import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from ipaddress import IPv4Network

from veil.base.outbound.routes import ROUTES
from veil.base.settings.groups import MeshLimits
from veil.cli.dev_cluster.layout import Layout
from veil.cli.dev_cluster.nodes import CONTAINERD_NAMESPACE, containerd_of
from veil.cluster.mesh.loopback import DEV_MACHINES
from veil.host.agent.network.own_block import routes_into
from veil.model.wire.policy import NEW_CLUSTER, changed
from veil.secrecy.ceremony.keyplan import KeyPlan

PLAIN = {
    "VEIL_PRESET": "dev",
    "VEIL_KEY_EPOCHS": "any",
    "VEIL_FINALITY": "latest",
    "VEIL_GIT_PATHS": "/",
    "VEIL_GIT_HOSTS": "*",
    "VEIL_REGISTRY_HOSTS": "*",
    "VEIL_SERVICES_LISTEN": "127.0.0.1:0",
}
"""The settings of a plain cluster, whose nodes are all one person's. A founded one keeps the defaults."""

PLAIN_POLICY = changed(NEW_CLUSTER, {"notice_s": 0})

POD_NETWORKS = [*IPv4Network("10.128.0.0/9").subnets(new_prefix=12), *IPv4Network("100.64.0.0/11").subnets(new_prefix=12)]

SUBNETS_FROM = 64
"""Containers of development clusters have addresses from 10.64.0.0 to 10.127.255.255."""

SITE_PORTS = (8080, 8440)
"""A node serves web sites at these ports plus its number: node-1 at 8081 and 8441."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DevPlan:
    """Describes the cluster to start."""

    nodes: int
    runtime: str
    capture: bool = False
    uses_anvil: bool = True
    """False for the members' chain, which only a founded cluster has."""
    keys: KeyPlan | None = None
    """None for development keys."""
    settings: Callable[[str], Mapping[str, str]] = lambda _name: {}
    """Returns the settings of a node, by its name, that replace those of a development cluster."""


def shared_host(layout: Layout, plan: DevPlan, name: str, number: int) -> dict[str, str]:
    """Returns the settings that keep the node ``name`` out of the way of the other nodes on this host."""
    settings = {
        "VEIL_RUNTIME": plan.runtime,
        "VEIL_CAPACITY_SHARE": f"{1 / plan.nodes:.4f}",
        "VEIL_EVALUATOR_THREADS": str(max(1, len(os.sched_getaffinity(0)) // plan.nodes)),
    }
    if plan.runtime == "containerd":
        daemon = containerd_of(layout, name)
        settings |= {
            "VEIL_CONTAINERD_SOCKET": str(daemon.socket),
            "VEIL_CONTAINERD_NAMESPACE": CONTAINERD_NAMESPACE,
            "VEIL_CONTAINERD_SNAPSHOTTER": daemon.snapshotter,
            "VEIL_RUNC_ROOT": str(daemon.runc_root),
            "VEIL_CGROUP_PARENT": daemon.cgroup_parent,
            "VEIL_NETWORK_SUBNET": str(subnet_of(layout, number)),
            "VEIL_POD_NETWORK": str(pod_network_of(layout)),
            "VEIL_SITE_PORTS": ",".join(str(port + number) for port in SITE_PORTS),
        }
    if plan.nodes > MeshLimits().handshake_burst // 2:  # all nodes dial from one address
        settings["VEIL_MESH_HANDSHAKE_BURST"] = str(2 * plan.nodes)
    if plan.capture:
        settings["VEIL_MESH_CAPTURE"] = str(layout.node(name) / "capture.bin")
    return settings


def address_of(layout: Layout, number: int) -> str:
    """Returns the address of a founded cluster's machine."""
    return str(DEV_MACHINES[(_place_of(layout) + number) % DEV_MACHINES.num_addresses])


def subnet_of(layout: Layout, number: int) -> IPv4Network:
    """Returns a node's subnet. Those of a cluster follow each other, from a place that depends on the cluster's directory."""
    first, second = divmod(_place_of(layout) + number, 256)
    return IPv4Network(f"10.{SUBNETS_FROM + first % SUBNETS_FROM}.{second}.0/24")


def pod_network_of(layout: Layout) -> IPv4Network:
    """Returns one of POD_NETWORKS by the cluster's directory, if possible one that no route of this machine leads into."""
    free = [network for network in POD_NETWORKS if not routes_into(network, ROUTES)] or POD_NETWORKS
    return max(free, key=lambda network: hashlib.sha256(f"{layout.root.resolve()} {network}".encode()).digest())


def _place_of(layout: Layout) -> int:
    return int.from_bytes(hashlib.sha256(bytes(layout.root.resolve())).digest()[:2])
