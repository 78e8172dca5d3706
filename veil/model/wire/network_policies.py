"""Holds the NetworkPolicies of one namespace in resolved form, for the nodes that run its Instances.

A home node reads the policies, finds the workloads that their selectors mean, and looks up the names of ports. What is left are
names of workloads, addresses and numbers, which a node compares without knowing any label.
"""

from ipaddress import IPv4Network
from typing import Annotated, Literal, NamedTuple

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.names import Label
from veil.model.wire.objects import REPLICAS_MAX
from veil.model.wire.scalars import Bytes32

POLICIES_MAX = 1024
"""How many policies one namespace may have."""

POLICIES_MAX_BYTES = 1 << 20
"""How many bytes the policies of one namespace may take: the rest of the message is for its services.

A policy beyond the limit allows nothing (:data:`CLOSED`).
"""

_WORKLOADS_MAX = 65536
RULES_MAX = 16384
"""How many rules one policy may have, after names of ports were looked up. The policy itself is no larger than a body."""

Protocol = Literal["TCP", "UDP"]
Port = Annotated[int, Meta(ge=1, le=65535)]
Workloads = Annotated[tuple[Label, ...], Meta(max_length=_WORKLOADS_MAX)] | None
"""Lists workloads by name. None stands for all workloads of the namespace, including future ones."""


class PortRange(Message, frozen=True, tag="veil/port-range.1"):
    """Names a range of ports at the end that is connected to."""

    protocol: Protocol
    first: Port
    last: Port


class OutsideNetwork(Message, frozen=True, tag="veil/outside-network.1"):
    """Describes addresses that are no Instance's. In a message they stand as CIDR."""

    network: IPv4Network
    without: Annotated[tuple[IPv4Network, ...], Meta(max_length=RULES_MAX)]


class PolicyRule(Message, frozen=True, tag="veil/policy-rule.1"):
    """Says who may be at the other end of a connection, and at which ports."""

    selected: Workloads
    """The workloads for which the rule holds, among those that the policy selects."""
    anybody: bool
    workloads: Workloads
    networks: Annotated[tuple[OutsideNetwork, ...], Meta(max_length=RULES_MAX)]
    ports: Annotated[tuple[PortRange, ...], Meta(max_length=RULES_MAX)]
    """The ports that are allowed; empty for all."""
    resolves: bool
    """True if programs may look up DNS names outside of the namespace."""


Rules = Annotated[tuple[PolicyRule, ...], Meta(max_length=RULES_MAX)] | None
"""Holds the rules of one direction. None means that the policy does not restrict it, and no rules that nothing is allowed."""


class ReadPolicy(Message, frozen=True, tag="veil/read-policy.1"):
    """Holds one NetworkPolicy as a home node has read it."""

    selected: Workloads
    ingress: Rules
    egress: Rules


class RuledWorkload(Message, frozen=True, tag="veil/ruled-workload.1"):
    """Describes a workload that the policies were read for, and the nodes that run it."""

    name: Label
    peers: Annotated[tuple[Bytes32, ...], Meta(max_length=REPLICAS_MAX)]


class NamespacePolicies(Message, frozen=True, tag="veil/namespace-policies.1"):
    """Holds all policies of a namespace.

    A workload that is not listed is new, or cannot be read: it reaches nothing, and nothing reaches it.
    """

    workloads: Annotated[tuple[RuledWorkload, ...], Meta(max_length=_WORKLOADS_MAX)]
    policies: Annotated[tuple[ReadPolicy, ...], Meta(max_length=POLICIES_MAX + 1)]


class EncodedPolicies(NamedTuple):
    """Holds the fields of a NamespacePolicies, with each item as its canonical bytes."""

    workloads: tuple[bytes, ...]
    policies: tuple[bytes, ...]


NOTHING = ReadPolicy(selected=None, ingress=(), egress=())
"""Stands for a policy that cannot be read."""

CLOSED = NamespacePolicies(workloads=(), policies=(NOTHING,))
"""Stands for the policies of a namespace until a home node has sent them."""
