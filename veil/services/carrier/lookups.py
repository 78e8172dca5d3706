"""Indexes the state of one moment in the forms in which the process needs it. Pure."""

import functools
from collections.abc import Iterator, Sequence
from ipaddress import IPv4Address, IPv4Network
from typing import NamedTuple

from veil.services.carrier.names import Names
from veil.services.carrier.pod_records import PodDns
from veil.services.pod_addresses import block_around
from veil.services.policies import FREE, SOMEWHERE, ConnectionSource, Policies, passes, policies_of, resolves
from veil.services.state import CarrierState, ServedInstance, Service, ServiceAddress, ServiceBackend, SiteLimit, Space
from veil.types import Generation, NamespaceId, ObjectId, PeerId, ReplicaKey
from veil.wire.aliases import is_alias
from veil.wire.network_policies import Protocol
from veil.wire.objects import namespace_id, object_id
from veil.wire.peers.services import AddressOpen


class ReplicaPort(NamedTuple):
    """A port of one replica that is ready."""

    peer: PeerId
    key: ReplicaKey
    port: int

    @property
    def namespace_id(self) -> NamespaceId:
        return self.key.namespace_id

    @property
    def called(self) -> str:
        return f"replica {self.key.replica}"


class AddressPort(NamedTuple):
    """A port at an address in another node's block. Only that node knows whether a Pod of the namespace has it."""

    peer: PeerId
    namespace_id: NamespaceId
    address: IPv4Address
    port: int

    @property
    def called(self) -> str:
        return f"{self.address}:{self.port}"


Target = ReplicaPort | AddressPort


class AddressGoal(NamedTuple):
    """What an address of the Pod network leads to for one source."""

    namespace: str
    address: IPv4Address
    peer: PeerId | None
    """The node that has the address; None while it is not known to run the namespace."""
    source: ConnectionSource
    policies: Policies

    @property
    def called(self) -> str:
        return self.namespace

    def targets(self, port: int, protocol: Protocol = "TCP") -> list[Target]:
        """Returns the port, if the source may connect to any workload on that node. The node then judges the very Pod."""
        if self.peer is None:
            return []
        rules = self.policies.leaving(self.source.workload)
        if rules is not None and not any(passes(rules, to, protocol, port) for to in self.policies.workloads_on(self.peer)):
            return []
        return [AddressPort(self.peer, namespace_id(self.namespace), self.address, port)]


class Goal(NamedTuple):
    """What an address leads to for one source: any ready replica of a service, or the one that is called so."""

    service: Service
    replica: str
    source: ConnectionSource = ConnectionSource()
    policies: Policies = FREE
    is_inside: bool = True
    """True if it is an Instance that goes there."""
    reach: SiteLimit | None = None
    """The site's limit on that Instance."""

    @property
    def namespace(self) -> str:
        return self.service.namespace

    @property
    def called(self) -> str:
        return _called(self.service)

    def targets(self, port: int, protocol: Protocol = "TCP") -> list[ReplicaPort]:
        """Returns the ready replicas' ports behind one of the service's ports."""
        return [
            ReplicaPort(PeerId(one.peer), ReplicaKey(ObjectId(of.object_id), Generation(one.generation), one.replica), target)
            for of, target in self._backends(port, protocol)
            if self._is_let_through(of, protocol, target)
            for one in of.ready
            if self.replica in ("", f"{of.called}-{one.replica}")
        ]

    def is_barred(self, port: int, protocol: Protocol = "TCP") -> bool:
        """True if NetworkPolicies let the source through to no workload, whichever replicas are ready."""
        backends = [*self._backends(port, protocol)]
        return bool(backends) and not any(self._is_let_through(of, protocol, target) for of, target in backends)

    def _backends(self, port: int, protocol: Protocol) -> Iterator[tuple[ServiceBackend, int]]:
        """The workloads, and their own port."""
        is_any = not (self.service.ports or self.service.udp_ports)
        ports = self.service.udp_ports if protocol == "UDP" else self.service.ports
        for of in self.service.workloads:
            targets = of.udp_targets if protocol == "UDP" else of.targets
            yield of, port if is_any or port not in ports else targets[ports.index(port)]

    def _is_let_through(self, to: ServiceBackend, protocol: Protocol, port: int) -> bool:
        if self.reach is not None and not _is_named(to, self.service.namespace, self.reach):
            return False
        leaving = self.policies.leaving(self.source.workload) if self.is_inside else None
        entering = self.policies.entering(to.name)
        return passes(leaving, to.name, protocol, port) and passes(entering, self.source.end, protocol, port)


def _is_named(to: ServiceBackend, namespace: str, reach: SiteLimit) -> bool:
    """The owner's home node says what a service leads to. So the id counts, by which the connection is made.

    A host cannot check which name an alias stands for: there the id only keeps the connection inside the namespace.
    """
    return to.called in reach.workloads and to.object_id == object_id(namespace, to.name if is_alias(to.name) else to.called)


class HostPort(NamedTuple):
    """What a port of this machine leads to."""

    service: str
    """The service, as ``namespace/name``."""
    port: int
    """The service's own port."""


class Lookups:
    """Answers who asks, where an address leads and who may go there, from one CarrierState."""

    def __init__(self, state: CarrierState) -> None:
        self.state = state
        self.members = frozenset(map(PeerId, state.members))
        heard = {space.name for space in state.spaces if space.ticket}
        self._policies = {space.name: policies_of(space.policies) for space in state.spaces}
        self._unheard = {one.namespace for one in state.served} - heard
        self._named_ports = {_called(one): one.called for one in state.services}
        self._confined = {one.address for one in state.served if not resolves(self._of(one.namespace).leaving(one.workload))}
        self._confined |= {one.address for one in state.served if one.reach is not None or one.uplink is not None}
        pods = PodDns(state.services, state.addresses)
        self.names = Names(
            state.served, state.addresses, self._unheard, ports=self._named_ports, confined=self._confined, pods=pods
        )
        self._hidden_names = {(one.namespace, one.alias): one.names[1] for one in state.served if one.alias} | {
            (service.namespace, backend.name): backend.called
            for service in state.services
            for backend in service.workloads
            if is_alias(backend.name)
        }
        self._asker = {one.address: one for one in state.served}
        self._served = {one.instance: one for one in state.served}
        self._spaces = {one.id: one for one in state.spaces}
        self._open = frozenset(one.name for one in state.spaces if one.open)
        self._peer_addresses = {one.peer: one for one in state.doors}
        self._goals = dict(_goals(state))
        self._pod_network = IPv4Network(state.pod_network) if state.pod_network else None

    def asker(self, address: str) -> ServedInstance | None:
        """Returns the Instance that has this address."""
        return self._asker.get(address)

    def _of(self, namespace: str) -> Policies:
        return self._policies.get(namespace, FREE)

    def goal(self, asker: ServedInstance, address: str, port: int, protocol: Protocol = "TCP") -> Goal | AddressGoal | None:
        """Returns where ``asker`` wants to go; None for what its namespace does not have, or does not let it reach."""
        if asker.uplink is not None:
            return None
        goal = self._goals.get(address)
        if goal is None:
            return self._address_goal(asker, IPv4Address(address)) if address and self._pod_network else None
        if goal.service.namespace != asker.namespace:
            return None
        if not (goal.service.hears(protocol, port) or asker.namespace in self._open):
            return None
        goal = goal._replace(source=ConnectionSource(asker.workload), policies=self._of(asker.namespace), reach=asker.reach)
        return None if goal.is_barred(port, protocol) else goal

    def _address_goal(self, asker: ServedInstance, address: IPv4Address) -> AddressGoal | None:
        """An Instance with a dataset gets none: its site allows workloads, and an address elsewhere names none."""
        if address not in (self._pod_network or ()) or asker.reach is not None:
            return None
        space = self.space(namespace_id(asker.namespace))
        peer = space.blocks.get(str(block_around(address))) if space is not None else None
        source, policies = ConnectionSource(asker.workload), self._of(asker.namespace)
        return AddressGoal(asker.namespace, address, PeerId(peer) if peer else None, source, policies)

    @functools.cached_property
    def host_ports(self) -> dict[int, HostPort]:
        """What each port of this machine leads to. Of two services with the same one the first by name has it."""
        own = [(port, HostPort(_called(one), port)) for one in self.state.services if one.entrance for port in one.ports]
        others = [(at, HostPort(_called(one), port)) for one in self.state.services for at, port in one.node_ports]
        return dict(sorted((*own, *others), reverse=True))

    def entered(self, at: int, host_port: HostPort, client: str = "") -> Goal | None:
        """Returns where a client at this port wants to go; None when the port leads there no more, or not for this address."""
        if self.host_ports.get(at) != host_port:
            return None
        service = next(one for one in self.state.services if _called(one) == host_port.service)
        goal = Goal(service, "", ConnectionSource(client=client), self._of(service.namespace), is_inside=False)
        return None if goal.is_barred(host_port.port) else goal

    def visited(self, host_port: HostPort) -> Goal | None:
        """Returns where a site leads; None if that is gone, or not open to all: clients' addresses are unknown here."""
        service = next((one for one in self.state.services if _called(one) == host_port.service), None)
        if service is None or not service.hears("TCP", host_port.port):
            return None
        goal = Goal(service, "", ConnectionSource(client=SOMEWHERE), self._of(service.namespace), is_inside=False)
        return None if goal.is_barred(host_port.port) else goal

    def here(self, key: ReplicaKey, port: int, protocol: Protocol, source: ConnectionSource) -> str:
        """Returns the address of a replica on this node that takes connections of ``source`` at ``port``, or empty.

        A client from outside gets to the ports that the replica lists, in every namespace.
        """
        one = self._served.get(key.text)
        return self._open_to(one, port, protocol, source) if one is not None else ""

    def addressed(self, asked: AddressOpen, peer: PeerId) -> str:
        """Returns the address that ``peer`` asks for, if a Pod of that namespace has it and both ends' policies allow it."""
        one, source = self.asker(str(IPv4Address(asked.address))), ConnectionSource(asked.workload)
        if one is None or namespace_id(one.namespace) != asked.namespace:
            return ""
        may_leave = passes(self._of(one.namespace).leaving(asked.workload), one.workload, asked.protocol, asked.port)
        is_allowed = may_leave and self._may_enter(one, asked.port, asked.protocol, source, peer)
        return self._open_to(one, asked.port, asked.protocol, source) if is_allowed else ""

    def _open_to(self, one: ServedInstance, port: int, protocol: Protocol, source: ConnectionSource) -> str:
        called = self._hidden_names.get((one.namespace, source.workload), source.workload)
        if one.reach is not None and not (one.reach.incoming and not source.client and called in one.reach.workloads):
            return ""
        if one.uplink is not None:
            return ""
        is_let_in = one.hears(protocol, port) or (not source.client and one.namespace in self._open)
        return one.address if is_let_in else ""

    def admits(self, key: ReplicaKey, port: int, protocol: Protocol, source: ConnectionSource, peer: PeerId) -> bool:
        """True if NetworkPolicies let in ``source``, which is on another node.

        That node says who the source is, and is believed as far as a home node says the same: clients from outside come in at
        home nodes alone.
        """
        one = self._served.get(key.text)
        return one is not None and self._may_enter(one, port, protocol, source, peer)

    def _may_enter(self, one: ServedInstance, port: int, protocol: Protocol, source: ConnectionSource, peer: PeerId) -> bool:
        policies = self._of(one.namespace)
        if (rules := policies.entering(one.workload)) is None:
            return True
        is_confirmed = peer in self.homes(namespace_id(one.namespace)) if source.client else policies.runs(peer, source.workload)
        return is_confirmed and passes(rules, source.end, protocol, port)

    def homes(self, namespace: NamespaceId) -> Sequence[PeerId]:
        space = self._spaces.get(namespace)
        return [PeerId(home) for home in space.homes] if space is not None else []

    def holders(self, namespace: NamespaceId, now_s: float) -> Sequence[bytes]:
        """Returns the nodes that may connect without a home node's ticket."""
        space = self._spaces.get(namespace)
        return space.holders if space is not None and now_s <= space.holders_until_s else ()

    def space(self, namespace: NamespaceId) -> Space | None:
        return self._spaces.get(namespace)

    def address_of(self, peer: bytes) -> ServiceAddress | None:
        return self._peer_addresses.get(peer)


def _called(service: Service) -> str:
    return f"{service.namespace}/{service.name}"


def _goals(state: CarrierState) -> Iterator[tuple[str, Goal]]:
    services = {_called(one): one for one in state.services}
    for called, address in state.addresses.items():
        namespace, name, *replica = called.split("/")
        if (service := services.get(f"{namespace}/{name}")) is not None:
            yield address, Goal(service, "".join(replica))
