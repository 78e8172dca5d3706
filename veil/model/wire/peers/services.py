"""Lets nodes reach the replicas of a workload by its name, wherever they run.

A node that runs an Instance of a namespace asks a home node what else there is (ServicesQuestion), and connects to the nodes that
run it with a ServiceOpen, or for a Pod's address with an AddressOpen. A ServiceTicket from a home node proves that it may.
"""

from collections.abc import Collection
from ipaddress import ip_address
from typing import Annotated

from msgspec import Meta

from veil.base.types import NamespaceId, namespace_of
from veil.model.wire.codec import MESSAGE_MAX_BYTES, Message, canonical, encode, sha256
from veil.model.wire.names import LABEL, Label
from veil.model.wire.network_policies import EncodedPolicies, NamespacePolicies, Protocol
from veil.model.wire.network_policies import Port as Port
from veil.model.wire.objects import NAME_MAX_CHARS, REPLICAS_MAX, Name
from veil.model.wire.peers.patches import Patch
from veil.model.wire.peers.status import StatusRecord
from veil.model.wire.placement.rounds import Index
from veil.model.wire.scalars import Bytes32, NamespaceField, OptionalDigest, UInt
from veil.model.wire.signed import Signed

NAMES_DEPOSIT = "names-deposit/1"
"""This protocol accepts a NamesDeposit, and answers nothing."""

STANDBY_NAMES = "standby-names/1"
"""This protocol answers a StandbyQuestion with a StandbyAnswer.

The answer is empty while the member does not stand in for the asker's home nodes.
"""

HELD_MAX = 32768
"""How many replicas of one namespace the committee lists: about as many as a message holds."""

SERVICES_MAX = 4096
"""How many services one namespace may have.

All of them, with all their replicas, fit into one message as long as most are small.
"""

SERVICE_PORTS_MAX = 256
"""How many ports one workload may have."""

SERVICE_WORKLOADS_MAX = 256
"""How many workloads may stand behind one name."""

OPEN_MAX_BYTES = 1024
"""How many bytes a signed ServiceOpen may have; it has some 700."""

CLIENT_MAX_CHARS = 45
"""How long a client's address may be: as long as one of IPv6."""

PADDED_BYTES = 1024
"""An answer's size is a multiple of it, and so reveals little of its content."""

SMALL_PADDED_BYTES = 64
"""The same for a small member, which pays for each byte. Its line shows when the namespace's names change."""

NAMED_MAX = 2 * SERVICE_PORTS_MAX
"""How many names of ports one service may have."""

ADDRESS_BLOCKS_MAX = 4096
"""How many blocks the Pod network has, one for each node."""

BlockNumber = Annotated[int, Meta(ge=0, lt=ADDRESS_BLOCKS_MAX)]
Ports = Annotated[tuple[Port, ...], Meta(max_length=SERVICE_PORTS_MAX)]


class ServicesQuestion(Message, frozen=True, tag="veil/services-question.1"):
    """A node that runs an Instance of the namespace asks a home node for the namespace's services."""

    namespace: NamespaceField
    known: OptionalDigest = b""
    """Digest of the shared answer that the asker has; empty for none."""


class ReadyReplica(Message, frozen=True, tag="veil/ready-replica.1"):
    """Names a replica that accepts connections, and its node."""

    peer: Bytes32
    generation: UInt
    replica: Index


class ServiceWorkload(Message, frozen=True, tag="veil/service-workload.2"):
    """Describes a workload that a service leads to."""

    name: Label
    targets: Ports
    """The workload's own port behind each of the service's, in their order."""
    udp_targets: Ports
    ready: Annotated[tuple[ReadyReplica, ...], Meta(max_length=REPLICAS_MAX)]


class HeadlessWorkload(ServiceWorkload, frozen=True, tag="veil/headless-workload.1"):
    """Describes a workload with ``podRules`` behind a headless Service. No cluster with older nodes has one."""

    hostname: Label | None
    """What its pods are called below the Service; None where they go by their numbers."""


class AliasedWorkload(ServiceWorkload, frozen=True, tag="veil/aliased-workload.1"):
    """Describes a workload whose ``name`` is an alias. Policies and connections go by that, and DNS by ``called``."""

    hostname: Label | None
    is_headless: bool
    called: Label


class PortName(Message, frozen=True, tag="veil/port-name.1"):
    """Says what a service's port is called."""

    name: Name
    protocol: Protocol
    port: Port


class NamedService(Message, frozen=True, tag="veil/named-service.2"):
    """Describes a name that Instances of the namespace find: a workload's own, or that of a Service."""

    name: Label
    ports: Ports
    """The service's TCP ports. Where there are none for UDP either, it has any port, which is then the workload's own as well."""
    udp_ports: Ports
    named: Annotated[tuple[PortName, ...], Meta(max_length=NAMED_MAX)]
    workloads: Annotated[tuple[ServiceWorkload | HeadlessWorkload | AliasedWorkload, ...], Meta(max_length=SERVICE_WORKLOADS_MAX)]


class ServicesAnswer(Message, frozen=True, tag="veil/services-answer.2"):
    """Lists a namespace's services. It travels as a ServicesPatch, without ticket and padding."""

    services: Annotated[tuple[NamedService, ...], Meta(max_length=SERVICES_MAX)] | None
    policies: NamespacePolicies | None
    """The policies come with the services; None where the namespace has no NetworkPolicy."""
    ticket: Signed | None
    """A ServiceTicket comes with the services."""
    padding: Annotated[bytes, Meta(max_length=2 * PADDED_BYTES)] = b""


class ServicesPatch(Message, frozen=True, tag="veil/services-patch.1"):
    """Answers a ServicesQuestion with what differs from the known answer; without a patch where the asker has no right to one."""

    patch: Patch | None
    """Leads to the shared answer: the ServicesAnswer without ticket and padding, which is the same for all askers."""
    ticket: Signed | None
    """A ServiceTicket comes with every patch."""
    blocks: Annotated[tuple[BlockNumber, ...], Meta(max_length=ADDRESS_BLOCKS_MAX)] = ()
    """The nodes that hold a replica of the namespace, by their blocks of the Pod network."""
    padding: Annotated[bytes, Meta(max_length=2 * PADDED_BYTES)] = b""


def encoded_patch(
    patch: Patch | None, ticket: Signed | None, blocks: tuple[int, ...] = (), padded_bytes: int = PADDED_BYTES
) -> bytes:
    """Returns a ServicesPatch, with the padding that makes its size a multiple of ``padded_bytes``. Raises LimitExceeded."""
    data = encode(ServicesPatch(patch=patch, ticket=ticket, blocks=blocks)).removesuffix(canonical(b""))
    return data + _padding(len(data), padded_bytes)


class ServiceTicket(Message, frozen=True, tag="veil/service-ticket.1"):
    """A home node states that ``peer`` runs an Instance of the namespace, and may reach the others."""

    namespace: NamespaceField
    peer: Bytes32
    until_s: UInt


class StandbyNames(Message, frozen=True, tag="veil/standby-names.1"):
    """Holds a namespace's names and policies for the time without a home node. It names no replicas and no nodes."""

    services: Annotated[tuple[NamedService, ...], Meta(max_length=SERVICES_MAX)]
    unready: Annotated[tuple[Label, ...], Meta(max_length=SERVICES_MAX)]
    """The names that also lead to replicas that only run."""
    policies: NamespacePolicies | None


class ChosenReplicas(Message, frozen=True, tag="veil/chosen-replicas.1"):
    """Says to which replicas of a workload a service leads. None stands for any."""

    service: Label
    workload: Label
    generations: Annotated[tuple[UInt, ...], Meta(max_length=REPLICAS_MAX)] | None
    replica: Index | None


class NarrowedNames(StandbyNames, frozen=True, tag="veil/narrowed-names.1"):
    """Takes the place of StandbyNames if a service selects single replicas. A node of 0.9.0 keeps what it heard last."""

    chosen: Annotated[tuple[ChosenReplicas, ...], Meta(max_length=HELD_MAX)]


class NamesDeposit(Message, frozen=True, tag="veil/names-deposit.1"):
    """A home node gives a committee member the encrypted StandbyNames, and one numbered share of their key."""

    namespace: NamespaceField
    box: Annotated[bytes, Meta(max_length=MESSAGE_MAX_BYTES)]
    number: UInt
    share: Annotated[bytes, Meta(max_length=256)]


class StandbyQuestion(Message, frozen=True, tag="veil/standby-question.1"):
    """A node that hears no home node shows a committee member what it holds of the namespace."""

    namespace: NamespaceField
    records: Annotated[tuple[StatusRecord, ...], Meta(max_length=HELD_MAX)]
    known: OptionalDigest = b""
    """Digest of the box that the asker has opened; empty for none."""


class HeldReplica(Message, frozen=True, tag="veil/held-replica.1"):
    """Names a replica, its holder, and what the holder has reported."""

    peer: Bytes32
    object_id: Bytes32
    generation: UInt
    replica: Index
    is_running: bool
    is_ready: bool


class StandbyAnswer(Message, frozen=True, tag="veil/standby-answer.1"):
    """Answers a StandbyQuestion; ``deposit`` is None where the member has none, or the asker knows it."""

    replicas: Annotated[tuple[HeldReplica, ...], Meta(max_length=HELD_MAX)]
    deposit: NamesDeposit | None


class ServicePortReply(Message, frozen=True, tag="veil/service-door.1"):
    """Tells a member where a node accepts connections: at its published addresses, at this port; 0 for nowhere."""

    port: Annotated[int, Meta(ge=0, le=65535)]


class ServiceOpen(Message, frozen=True, tag="veil/service-open.2"):
    """The connecting node sends this to the replica's node, signed, before the connection's first byte."""

    to: Bytes32
    at_s: UInt
    object_id: Bytes32
    generation: UInt
    replica: Index
    protocol: Protocol
    port: Port
    workload: Annotated[str, Meta(max_length=NAME_MAX_CHARS, pattern=rf"^\Z|{LABEL}")]
    """The workload of the Instance that connects; empty for a client from outside, which came in at a home node's entrance."""
    client: Annotated[str, Meta(max_length=CLIENT_MAX_CHARS)]
    """The address of a client from outside."""
    ticket: Signed

    def __post_init__(self) -> None:
        """Raises ValueError for a client that is no address."""
        if self.client:
            ip_address(self.client)

    @property
    def namespace(self) -> NamespaceId:
        return namespace_of(self.object_id)


class AddressOpen(Message, frozen=True, tag="veil/address-open.1"):
    """Takes the place of a ServiceOpen for a connection to a Pod's address. It goes to the node whose block has the address."""

    to: Bytes32
    at_s: UInt
    namespace: NamespaceField
    address: Annotated[bytes, Meta(min_length=4, max_length=4)]
    protocol: Protocol
    port: Port
    workload: Annotated[str, Meta(max_length=NAME_MAX_CHARS, pattern=LABEL)]
    """The workload of the Instance that connects."""
    ticket: Signed


class UplinkOpen(Message, frozen=True, tag="veil/uplink-open.1"):
    """Takes the place of a ServiceOpen when a home node attaches to a replica's uplink."""

    to: Bytes32
    at_s: UInt
    object_id: Bytes32
    generation: UInt
    replica: Index


class PreparedAnswer:
    """Holds the part of a ServicesAnswer that all askers get alike, as canonical bytes and their digest.

    ``encoded`` has the canonical bytes of each of the ``services``.
    """

    def __init__(self, services: Collection[NamedService], encoded: Collection[bytes], policies: EncodedPolicies | None) -> None:
        self.services = tuple(services)
        policy_pieces = _policy_pieces(policies)
        self.policies = b"" if policies is None else b"".join(policy_pieces)
        """The encoded NamespacePolicies; empty for none."""
        parts = [_array_head(len(ServicesAnswer.__struct_fields__) + 1), canonical(ServicesAnswer.__struct_config__.tag)]
        parts += [_array_head(len(services)), *encoded]
        parts += policy_pieces
        self.shared_pieces = (*parts, canonical(None) + canonical(b""))
        """The answer without ticket and padding, cut so that a change of one workload or service leaves the other pieces."""
        self.shared_digest = sha256(b"".join(self.shared_pieces))


def _padding(before_bytes: int, padded_bytes: int) -> bytes:
    """Returns the last field of an answer whose other fields take ``before_bytes``."""
    unpadded_bytes = before_bytes + len(canonical(bytes(padded_bytes)))
    return canonical(bytes(padded_bytes + -unpadded_bytes % padded_bytes))


def _policy_pieces(policies: EncodedPolicies | None) -> list[bytes]:
    """Returns the canonical bytes of ``policies``, with a piece for each workload and each policy."""
    if policies is None:
        return [canonical(None)]
    pieces = [_array_head(len(NamespacePolicies.__struct_fields__) + 1), canonical(NamespacePolicies.__struct_config__.tag)]
    for items in policies:
        pieces += [_array_head(len(items)), *items]
    return pieces


def _array_head(length: int) -> bytes:
    """Returns what comes before the items of a CBOR array: its length as a number, under the major type 4."""
    number = canonical(length)
    return bytes([number[0] | 0x80]) + number[1:]
