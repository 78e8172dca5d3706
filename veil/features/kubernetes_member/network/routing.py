"""Decides which names get a Kubernetes Service, and which ports of the gateway stand for theirs. Pure.

Services are scarce: each costs an address of the cluster and rules on all its machines. A namespace's first names get theirs at
once, and other names and replicas when an Instance asks for them. A route stays while its name exists, because programs
remember addresses.
"""

import hashlib
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass

from msgspec import structs

from veil.base.types import Obj
from veil.errors import LimitExceeded
from veil.features.kubernetes_member.marks import ROLE, PodRole
from veil.host.services.routes import BLOCK_PORTS, BLOCKS, CLOSED_PORT, DNS_PORT, OPEN_PORT, GatewayRoute, RoutePort
from veil.host.services.state import Service
from veil.model.wire.network_policies import Protocol

UNASKED_MAX = 8
"""How many routes a namespace gets before any Instance asks. A name without one takes a second or two at the first question."""

NO_PORTS = "it lists no port, and this node, a Kubernetes cluster, reaches listed ports alone: add them to its `ports`"
NO_ROOM = "this node, a Kubernetes cluster, has no room for more names or ports of the namespace"


@dataclass(frozen=True, slots=True)
class ServiceShares:
    """Divides the Services that the node may make."""

    total: int

    @property
    def names(self) -> int:
        """Returns how many Services there may be before names are refused.

        An eighth is kept for the DNS of namespaces that come later.
        """
        return self.total - self.total // 8

    @property
    def unasked(self) -> int:
        """Returns the number of Services up to which routes are made that no Instance asked for: half of them."""
        return self.total // 2

    @property
    def stranger(self) -> int:
        """Returns how many Services one namespace of another operator may have: a quarter."""
        return max(2, self.total // 4)


def dns_route(namespace: str, routes: Collection[GatewayRoute], shares: ServiceShares) -> GatewayRoute:
    """Returns the route for the DNS of a namespace that is new here, which gives it a block of ports. Raises LimitExceeded."""
    block = next(_free(BLOCKS, {block_of(route) for route in routes if route.is_dns}), None)
    if block is None or len(routes) >= shares.total:
        raise LimitExceeded("this node has no room for the names of one more namespace")
    return GatewayRoute(called=namespace, ports=(RoutePort("TCP", DNS_PORT, block), RoutePort("UDP", DNS_PORT, block)))


def block_of(dns: GatewayRoute) -> int:
    """Returns the first port of the namespace that has this route for its DNS."""
    return dns.ports[0].at


@dataclass(frozen=True, slots=True, kw_only=True)
class WantedNames:
    """Holds what there is to make routes for."""

    namespaces: Mapping[str, bool]
    """The namespaces that have Instances here, and whether each is the operator's own."""
    services: Collection[Service]
    names: Collection[str]
    """All names of these services and their replicas, as keys of ``CarrierState.addresses``."""
    asked: Collection[str] = ()


def plan_routes(
    wanted: WantedNames, before: Iterable[GatewayRoute], shares: ServiceShares
) -> tuple[list[GatewayRoute], dict[str, str]]:
    """Returns the routes, and why names that were asked for get none. What ``before`` has keeps its address and ports."""
    kept = {route.called: route for route in before if route.namespace in wanted.namespaces}
    routes = {called: route for called, route in kept.items() if route.is_dns}
    count = Counter(routes.keys())
    refused = {}
    services = {f"{listed.namespace}/{listed.name}": listed for listed in wanted.services}
    needed = dict.fromkeys([*kept, *sorted(wanted.asked)])
    for called in needed | dict.fromkeys(sorted(services)):
        namespace = called.partition("/")[0]
        service = services.get("/".join(called.split("/")[:2]))
        if service is None or namespace not in routes or called not in wanted.names:
            continue
        if called not in needed and (count[namespace] > UNASKED_MAX or len(routes) >= shares.unasked):
            continue
        has_room = len(routes) < shares.names and (wanted.namespaces[namespace] or count[namespace] < shares.stranger)
        others = [route for route in (kept | routes).values() if route.namespace == namespace]
        ports = _ports(service, kept.get(called), others, block_of(routes[namespace])) if has_room or called in kept else None
        if ports:
            routes[called] = structs.replace(kept.get(called) or GatewayRoute(called=called, ports=()), ports=ports)
            count[namespace] += 1
        elif called in needed:
            refused[called] = NO_ROOM if service.ports or service.udp_ports else NO_PORTS
    return [*routes.values()], refused


def _ports(service: Service, before: GatewayRoute | None, others: Collection[GatewayRoute], block: int) -> tuple[RoutePort, ...]:
    """Returns a port of the block for each of the service's; none if they do not all fit."""
    route_ports: list[RoutePort] = []
    by_protocol: tuple[tuple[Protocol, tuple[int, ...]], ...] = (("TCP", service.ports), ("UDP", service.udp_ports))
    for protocol, ports in by_protocol:
        previous = {old.port: old.at for old in (before.ports if before else ()) if old.protocol == protocol}
        taken = {used.at for route in others for used in route.ports if used.protocol == protocol}
        free = _free(range(block, block + BLOCK_PORTS), taken)
        for port in dict.fromkeys(ports):
            if not (gateway_port := previous.get(port) or next(free, 0)):
                return ()
            route_ports.append(RoutePort(protocol, port, gateway_port))
    return tuple(route_ports)


def _free(numbers: range, taken: Collection[int]) -> Iterator[int]:
    """Yields the free numbers after the highest that is taken, then the gaps: old rules may still lead to one just freed."""
    highest = max(taken, default=0)
    return iter(sorted((number for number in numbers if number not in taken), key=lambda number: number < highest))


def service_name(route: GatewayRoute) -> str:
    """Returns the name of a route's Service. It shows no name of Veil's."""
    return f"route-{hashlib.sha256(route.called.encode()).hexdigest()[:24]}"


def service_of(route: GatewayRoute) -> Obj:
    """Returns a route's Service. It leads to the node's pod also while the node is not ready, since the gateway keeps running."""
    gate = [RoutePort("TCP", port, port) for port in (OPEN_PORT, CLOSED_PORT) if route.is_dns]
    ports = [
        {"name": f"{port.protocol.lower()}-{port.port}", "protocol": port.protocol, "port": port.port, "targetPort": port.at}
        for port in (*route.ports, *gate)
    ]
    return {
        "metadata": {"name": service_name(route), "labels": {ROLE: PodRole.GATEWAY.value}},
        "spec": {
            "selector": {ROLE: PodRole.NODE.value},
            "publishNotReadyAddresses": True,
            "ipFamilies": ["IPv4"],
            "ports": ports,
        },
    }
