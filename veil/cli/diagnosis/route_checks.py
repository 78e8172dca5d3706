"""Checks whether a node's container addresses are also used elsewhere on its machine, and picks them for a new node.

The setting's default lies within podman's first network. Of two overlapping routes the narrower wins, and hides those addresses
of the other.
"""

from collections.abc import Iterator
from ipaddress import IPv4Network
from pathlib import Path

from veil.base import presence
from veil.base.outbound.routes import ROUTES, routes
from veil.base.settings.node import NodeSettings
from veil.client.command_line.check_results import CheckResult, Level
from veil.host.agent.network.networks import bridge_name, interfaces
from veil.host.agent.network.own_block import routes_into

SUBNETS = tuple(map(IPv4Network, ("10.162.0.0/24", "10.163.0.0/24", "172.30.162.0/24", "192.168.162.0/24")))
"""New nodes take one of these: the defaults of Docker, podman, Kubernetes, libvirt and home routers are elsewhere."""


def free_subnet(table: Path = ROUTES) -> IPv4Network:
    """Returns the first of SUBNETS that no route of this machine leads to."""
    taken = [route.to for route in routes(table.read_text())] if presence.exists(table) else []
    return next((subnet for subnet in SUBNETS if not any(map(subnet.overlaps, taken))), SUBNETS[0])


def findings(settings: NodeSettings, table: Path = ROUTES) -> Iterator[CheckResult]:
    """Yields the checks of the routes, or none for a runtime that makes its networks itself."""
    if settings.runtime != "containerd" or not presence.exists(table):
        return
    if settings.pod_network is not None:
        yield _check_pod_network(settings.pod_network, settings.network_subnet, table)
    root = settings.directory / "networks"
    subnet = settings.network_subnet
    all_routes = [*routes(table.read_text())]
    own_interfaces = interfaces(root)
    bridge = bridge_name(root)
    overlapping = [route for route in all_routes if route.interface not in own_interfaces and route.to.overlaps(subnet)]
    others = [f"{route.to} ({route.interface})" for route in overlapping]
    if not others:
        yield CheckResult("routes", Level.OK, f"{subnet} overlaps with no other route of this machine")
        return
    yield CheckResult(
        "routes",
        Level.WARN,
        f"{subnet} overlaps with {', '.join(others)}: Pods' addresses hide those of that network",
        "drain the node, set VEIL_NETWORK_SUBNET to an unused range, "
        + (f"`ip link delete {bridge}`, " if any(route.interface == bridge for route in all_routes) else "")
        + "start it again",
    )


def _check_pod_network(network: IPv4Network, subnet: IPv4Network, table: Path) -> CheckResult:
    others = [f"{route.to} ({route.interface})" for route in routes_into(network, table)]
    others += ["VEIL_NETWORK_SUBNET"] if subnet.overlaps(network) else []
    if not others:
        return CheckResult("pod network", Level.OK, f"{network} overlaps with no other route of this machine")
    return CheckResult(
        "pod network",
        Level.WARN,
        f"{network} overlaps with {', '.join(others)}: if this node's block lies there, other nodes reach its Pods by name only",
        "set VEIL_POD_NETWORK to one unused /12 on all nodes, and restart them",
    )
