"""Reaching the replicas of a workload by its name, wherever they run.

A node that runs an Instance of a namespace asks a home node what else there is (ServicesQuestion), and connects to the nodes that
run it with a ServiceOpen. What proves that it may is a ServiceTicket of a home node.
"""

from ipaddress import ip_address
from typing import Annotated

from msgspec import Meta, structs

from veil.wire.codec import Message, encode
from veil.wire.names import LABEL, Label
from veil.wire.network_policies import NamespacePolicies, Protocol
from veil.wire.network_policies import Port as Port
from veil.wire.objects import NAME_MAX_CHARS, REPLICAS_MAX, Name
from veil.wire.placement.rounds import Index
from veil.wire.scalars import Bytes16, Bytes32, OptionalDigest, UInt
from veil.wire.signed import Signed

SERVICES_MAX = 4096
"""Of one namespace. All of them with all their replicas are not more than a message holds as long as most are small."""

SERVICE_PORTS_MAX = 256
"""Of one workload."""

SERVICE_WORKLOADS_MAX = 256
"""Behind one name."""

OPEN_MAX_BYTES = 1024
"""Of a signed ServiceOpen, which has some 700."""

CLIENT_MAX_CHARS = 45
"""Of an IPv6 address."""

PADDED_BYTES = 1024
"""An answer's size is a multiple of it, and so tells little of what is in it."""

NAMED_MAX = 2 * SERVICE_PORTS_MAX
"""Names of ports of one service."""

Ports = Annotated[tuple[Port, ...], Meta(max_length=SERVICE_PORTS_MAX)]


class ServicesQuestion(Message, frozen=True, tag="veil/services-question.1"):
    """Who runs an Instance of the namespace → a home node."""

    namespace: Bytes16
    known: OptionalDigest = b""
    """Digest of the answer that the asker has; empty for none."""


class ReadyReplica(Message, frozen=True, tag="veil/ready-replica.1"):
    """One that takes connections, and its node."""

    peer: Bytes32
    generation: UInt
    replica: Index


class ServiceWorkload(Message, frozen=True, tag="veil/service-workload.2"):
    """One that a service leads to."""

    name: Label
    targets: Ports
    """Its own port behind each of the service's, in their order."""
    udp_targets: Ports
    ready: Annotated[tuple[ReadyReplica, ...], Meta(max_length=REPLICAS_MAX)]


class PortName(Message, frozen=True, tag="veil/port-name.1"):
    """What a service's port is called."""

    name: Name
    protocol: Protocol
    port: Port


class NamedService(Message, frozen=True, tag="veil/named-service.2"):
    """A name that Instances of the namespace find: a workload's own, or that of a Service."""

    name: Label
    ports: Ports
    """For TCP. Where there are none for UDP either, it is any, which is then the workload's own as well."""
    udp_ports: Ports
    named: Annotated[tuple[PortName, ...], Meta(max_length=NAMED_MAX)]
    workloads: Annotated[tuple[ServiceWorkload, ...], Meta(max_length=SERVICE_WORKLOADS_MAX)]


class ServicesAnswer(Message, frozen=True, tag="veil/services-answer.2"):
    """``services`` is None where there is nothing to tell: the known answer holds, or the asker has no right to one."""

    services: Annotated[tuple[NamedService, ...], Meta(max_length=SERVICES_MAX)] | None
    policies: NamespacePolicies | None
    """With the services; None where the namespace has no NetworkPolicy."""
    ticket: Signed | None
    """A ServiceTicket, with the services."""
    padding: Annotated[bytes, Meta(max_length=2 * PADDED_BYTES)] = b""


class ServiceTicket(Message, frozen=True, tag="veil/service-ticket.1"):
    """The word of a home node that ``peer`` runs an Instance of the namespace, and may reach the others."""

    namespace: Bytes16
    peer: Bytes32
    until_s: UInt


class ServiceDoor(Message, frozen=True, tag="veil/service-door.1"):
    """Where a node takes connections, for a member that asks: at its published addresses, at this port; 0 for nowhere."""

    port: Annotated[int, Meta(ge=0, le=65535)]


class ServiceOpen(Message, frozen=True, tag="veil/service-open.2"):
    """The node of whoever connects → the replica's node, signed, before the connection's first byte."""

    to: Bytes32
    at_s: UInt
    object_id: Bytes32
    generation: UInt
    replica: Index
    protocol: Protocol
    port: Port
    workload: Annotated[str, Meta(max_length=NAME_MAX_CHARS, pattern=rf"^\Z|{LABEL}")]
    """Of the Instance that connects; empty for a client from outside, who came in at a home node's entrance."""
    client: Annotated[str, Meta(max_length=CLIENT_MAX_CHARS)]
    """The address of the latter."""
    ticket: Signed

    def __post_init__(self) -> None:
        """Raises ValueError for a client that is no address."""
        if self.client:
            ip_address(self.client)


def padded(answer: ServicesAnswer) -> ServicesAnswer:
    """With the padding that makes its size a multiple of PADDED_BYTES."""
    without = len(encode(structs.replace(answer, padding=bytes(PADDED_BYTES))))
    return structs.replace(answer, padding=bytes(PADDED_BYTES + -without % PADDED_BYTES))
