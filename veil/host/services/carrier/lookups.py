"""Indexes the state of one moment in the forms in which the process needs it. Pure."""

import functools
from collections.abc import Iterator, Sequence
from ipaddress import IPv4Address, IPv4Network
from typing import NamedTuple

from veil.base.types import Generation, NamespaceId, ObjectId, PeerId, ReplicaKey
from veil.host.services.carrier.names import Names
from veil.host.services.carrier.pod_records import PodDns
from veil.host.services.client_addresses import PodEnd, pod_end
from veil.host.services.pod_addresses import block_around, block_at
from veil.host.services.policies import FREE, SOMEWHERE, ConnectionSource, Policies, passes, policies_of, resolves
from veil.host.services.state import CarrierState, ServedInstance, Service, ServiceAddress, ServiceBackend, SiteLimit, Space
from veil.model.wire.aliases import is_alias
from veil.model.wire.network_policies import Protocol
from veil.model.wire.objects import namespace_id, object_id
from veil.model.wire.peers.services import AddressOpen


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
        """Returns the port, if the source may connect to any workload on that node. The node then judges the exact Pod."""
        if self.peer is None:
            return []
        rules = self.policies.leaving(self.source.workload)
        if rules is not None and not any(passes(rules, to, protocol, port) for to in self.policies.workloads_on(self.peer)):
            return []
        return [AddressPort(self.peer, namespace_id(self.namespace), self.address, port)]


class Goal(NamedTuple):
    """Says what an address leads to for one source: any ready replica of a service, or the one named ``replica``."""

    service: Service
    replica: str
    source: ConnectionSource = ConnectionSource()
    policies: Policies = FREE
    is_inside: bool = True
    """True if the source is an Instance, and no client from outside."""
    reach: SiteLimit | None = None
    """The site's limit on that Instance."""

    @property
    def namespace(self) -> str:
        return self.service.namespace

    @property
    def called(self) -> str:
        return _qualified_name(self.service)

    def targets(self, port: int, protocol: Protocol = "TCP") -> list[ReplicaPort]:
        """Returns the ready replicas' ports behind one of the service's ports."""
        return [
            ReplicaPort(
                PeerId(ready.peer), ReplicaKey(ObjectId(backend.object_id), Generation(ready.generation), ready.replica), target
            )
            for backend, target in self._backends(port, protocol)
            if self._is_let_through(backend, protocol, target)
            for ready in backend.ready
            if self.replica in ("", f"{backend.called}-{ready.replica}")
        ]

    def is_barred(self, port: int, protocol: Protocol = "TCP") -> bool:
        """True if NetworkPolicies let the source through to no workload, whichever replicas are ready."""
        backends = [*self._backends(port, protocol)]
        return bool(backends) and not any(self._is_let_through(backend, protocol, target) for backend, target in backends)

    def _backends(self, port: int, protocol: Protocol) -> Iterator[tuple[ServiceBackend, int]]:
        """Yields each workload with its own port behind the service's ``port``."""
        is_any = not (self.service.ports or self.service.udp_ports)
        ports = self.service.udp_ports if protocol == "UDP" else self.service.ports
        for backend in self.service.workloads:
            targets = backend.udp_targets if protocol == "UDP" else backend.targets
            yield backend, port if is_any or port not in ports else targets[ports.index(port)]

    def _is_let_through(self, backend: ServiceBackend, protocol: Protocol, port: int) -> bool:
        if self.reach is not None and not _is_named(backend, self.service.namespace, self.reach):
            return False
        leaving = self.policies.leaving(self.source.workload) if self.is_inside else None
        entering = self.policies.entering(backend.name)
        return passes(leaving, backend.name, protocol, port) and passes(entering, self.source.end, protocol, port)


def _is_named(to: ServiceBackend, namespace: str, reach: SiteLimit) -> bool:
    """True if the site's limit names this workload, and the id fits that name.

    The owner's home node says what a service leads to. So the check uses the id, by which the connection is made.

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
        with_ticket = {space.name for space in state.spaces if space.ticket}
        self._policies = {space.name: policies_of(space.policies) for space in state.spaces}
        self._unheard = {instance.namespace for instance in state.served} - with_ticket
        self._named_ports = {_qualified_name(service): service.called for service in state.services}
        self._confined = {
            instance.address
            for instance in state.served
            if not resolves(self._policies_in(instance.namespace).leaving(instance.workload))
        }
        self._confined |= {
            instance.address for instance in state.served if instance.reach is not None or instance.uplink is not None
        }
        pods = PodDns(state.services, state.addresses)
        self.names = Names(
            state.served, state.addresses, self._unheard, ports=self._named_ports, confined=self._confined, pods=pods
        )
        self._hidden_names = {
            (instance.namespace, instance.alias): instance.names[1] for instance in state.served if instance.alias
        } | {
            (service.namespace, backend.name): backend.called
            for service in state.services
            for backend in service.workloads
            if is_alias(backend.name)
        }
        self._asker = {instance.address: instance for instance in state.served}
        self._served = {instance.instance: instance for instance in state.served}
        self._spaces = {space.id: space for space in state.spaces}
        self._open = frozenset(space.name for space in state.spaces if space.open)
        self._peer_addresses = {peer_address.peer: peer_address for peer_address in state.doors}
        self._block_numbers = dict(state.block_numbers)
        self._goals = dict(_goals(state))
        self._pod_network = IPv4Network(state.pod_network) if state.pod_network else None

    def asker(self, address: str) -> ServedInstance | None:
        """Returns the Instance that has this address."""
        return self._asker.get(address)

    def _policies_in(self, namespace: str) -> Policies:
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
        goal = goal._replace(
            source=ConnectionSource(asker.workload, address=asker.address),
            policies=self._policies_in(asker.namespace),
            reach=asker.reach,
        )
        return None if goal.is_barred(port, protocol) else goal

    def _address_goal(self, asker: ServedInstance, address: IPv4Address) -> AddressGoal | None:
        """Returns what a Pod's address leads to.

        An Instance with a dataset gets None: its site allows workloads, not addresses.
        """
        if address not in (self._pod_network or ()) or asker.reach is not None:
            return None
        space = self.space(namespace_id(asker.namespace))
        peer = space.blocks.get(str(block_around(address))) if space is not None else None
        source = ConnectionSource(asker.workload, address=asker.address)
        policies = self._policies_in(asker.namespace)
        return AddressGoal(asker.namespace, address, PeerId(peer) if peer else None, source, policies)

    @functools.cached_property
    def host_ports(self) -> dict[int, HostPort]:
        """What each port of this machine leads to. Of two services with the same port, the first by name gets it."""
        own = [
            (port, HostPort(_qualified_name(service), port))
            for service in self.state.services
            if service.entrance
            for port in service.ports
        ]
        others = [
            (at, HostPort(_qualified_name(service), port)) for service in self.state.services for at, port in service.node_ports
        ]
        return dict(sorted((*own, *others), reverse=True))

    def entered(self, at: int, host_port: HostPort, client: str = "") -> Goal | None:
        """Returns where a client at this port wants to go; None when the port leads there no more, or not for this address."""
        if self.host_ports.get(at) != host_port:
            return None
        service = next(other for other in self.state.services if _qualified_name(other) == host_port.service)
        goal = Goal(service, "", ConnectionSource(client=client), self._policies_in(service.namespace), is_inside=False)
        return None if goal.is_barred(host_port.port) else goal

    def visited(self, host_port: HostPort) -> Goal | None:
        """Returns where a site leads; None if that is gone, or not open to all: clients' addresses are unknown here."""
        service = next((other for other in self.state.services if _qualified_name(other) == host_port.service), None)
        if service is None or not service.hears("TCP", host_port.port):
            return None
        goal = Goal(service, "", ConnectionSource(client=SOMEWHERE), self._policies_in(service.namespace), is_inside=False)
        return None if goal.is_barred(host_port.port) else goal

    def here(self, key: ReplicaKey, port: int, protocol: Protocol, source: ConnectionSource) -> str:
        """Returns the address of a replica on this node that takes connections of ``source`` at ``port``, or empty.

        A client from outside gets to the ports that the replica lists, in every namespace.
        """
        instance = self._served.get(key.text)
        return self._address_if_open(instance, port, protocol, source) if instance is not None else ""

    def end_of(self, address: str, client: str) -> PodEnd | None:
        """Returns how to reach the Instance here that has ``address``, so that it sees ``client``; None if there is none."""
        instance = self.asker(address)
        return pod_end(address, instance.link, client, self._pod_network) if instance is not None else None

    def client_of(self, peer: PeerId, claimed: IPv4Address) -> str:
        """Returns the address from which ``peer`` says that a connection comes, if it is of that node's block; else nothing."""
        number = self._block_numbers.get(peer)
        is_its_own = self._pod_network is not None and number is not None and claimed in block_at(self._pod_network, number)
        return str(claimed) if is_its_own else ""

    def addressed(self, asked: AddressOpen, peer: PeerId) -> str:
        """Returns the address that ``peer`` asks for, if a Pod of that namespace has it and both ends' policies allow it."""
        instance = self.asker(str(IPv4Address(asked.address)))
        source = ConnectionSource(asked.workload)
        if instance is None or namespace_id(instance.namespace) != asked.namespace:
            return ""
        may_leave = passes(
            self._policies_in(instance.namespace).leaving(asked.workload), instance.workload, asked.protocol, asked.port
        )
        is_allowed = may_leave and self._may_enter(instance, asked.port, asked.protocol, source, peer)
        return self._address_if_open(instance, asked.port, asked.protocol, source) if is_allowed else ""

    def _address_if_open(self, instance: ServedInstance, port: int, protocol: Protocol, source: ConnectionSource) -> str:
        called = self._hidden_names.get((instance.namespace, source.workload), source.workload)
        if instance.reach is not None and not (
            instance.reach.incoming and not source.client and called in instance.reach.workloads
        ):
            return ""
        if instance.uplink is not None:
            return ""
        is_let_in = instance.hears(protocol, port) or (not source.client and instance.namespace in self._open)
        return instance.address if is_let_in else ""

    def admits(self, key: ReplicaKey, port: int, protocol: Protocol, source: ConnectionSource, peer: PeerId) -> bool:
        """True if NetworkPolicies let in ``source``, which is on another node.

        That node says who the source is, and this node believes it as far as a home node says the same: clients from outside come
        in at home nodes alone.
        """
        instance = self._served.get(key.text)
        return instance is not None and self._may_enter(instance, port, protocol, source, peer)

    def _may_enter(self, instance: ServedInstance, port: int, protocol: Protocol, source: ConnectionSource, peer: PeerId) -> bool:
        policies = self._policies_in(instance.namespace)
        if (rules := policies.entering(instance.workload)) is None:
            return True
        is_confirmed = (
            peer in self.homes(namespace_id(instance.namespace)) if source.client else policies.runs(peer, source.workload)
        )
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


def _qualified_name(service: Service) -> str:
    return f"{service.namespace}/{service.name}"


def _goals(state: CarrierState) -> Iterator[tuple[str, Goal]]:
    services = {_qualified_name(service): service for service in state.services}
    for called, address in state.addresses.items():
        namespace, name, *replica = called.split("/")
        if (service := services.get(f"{namespace}/{name}")) is not None:
            yield address, Goal(service, "".join(replica))
