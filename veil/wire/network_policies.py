"""What the NetworkPolicies of one namespace come to, for the nodes that run its Instances.

A home node reads the policies, finds the workloads that their selectors mean, and looks up the names of ports. What is left are
names of workloads, addresses and numbers, which a node compares without knowing any label.
"""

from ipaddress import IPv4Network
from typing import Annotated, Literal

from msgspec import Meta

from veil.wire.codec import Message
from veil.wire.names import Label
from veil.wire.objects import REPLICAS_MAX
from veil.wire.scalars import Bytes32

POLICIES_MAX = 1024
"""Of one namespace."""

POLICIES_MAX_BYTES = 1 << 20
"""Of one namespace: the rest of the message is for its services. What goes beyond opens nothing (:data:`CLOSED`)."""

_WORKLOADS_MAX = 65536
RULES_MAX = 16384
"""Of one policy, after names of ports were looked up. The policy itself is no larger than a body."""

Protocol = Literal["TCP", "UDP"]
Port = Annotated[int, Meta(ge=1, le=65535)]
Workloads = Annotated[tuple[Label, ...], Meta(max_length=_WORKLOADS_MAX)] | None
"""By name; None for all of the namespace, those that come later as well."""


class PortRange(Message, frozen=True, tag="veil/port-range.1"):
    """Some ports of whoever is connected to."""

    protocol: Protocol
    first: Port
    last: Port


class OutsideNetwork(Message, frozen=True, tag="veil/outside-network.1"):
    """Addresses that are no Instance's. In a message they stand as CIDR."""

    network: IPv4Network
    without: Annotated[tuple[IPv4Network, ...], Meta(max_length=RULES_MAX)]


class PolicyRule(Message, frozen=True, tag="veil/policy-rule.1"):
    """What is allowed to be the other end, and at which ports."""

    selected: Workloads
    """For whom of those that the policy selects it holds."""
    anybody: bool
    workloads: Workloads
    networks: Annotated[tuple[OutsideNetwork, ...], Meta(max_length=RULES_MAX)]
    ports: Annotated[tuple[PortRange, ...], Meta(max_length=RULES_MAX)]
    """Empty for all."""
    resolves: bool
    """Whether names outside of the namespace may be asked for."""


Rules = Annotated[tuple[PolicyRule, ...], Meta(max_length=RULES_MAX)] | None
"""None where the policy says nothing of a direction; without any rule nothing is allowed."""


class ReadPolicy(Message, frozen=True, tag="veil/read-policy.1"):
    """One NetworkPolicy."""

    selected: Workloads
    ingress: Rules
    egress: Rules


class RuledWorkload(Message, frozen=True, tag="veil/ruled-workload.1"):
    """A workload that the policies were read for, and the nodes that run it."""

    name: Label
    peers: Annotated[tuple[Bytes32, ...], Meta(max_length=REPLICAS_MAX)]


class NamespacePolicies(Message, frozen=True, tag="veil/namespace-policies.1"):
    """All of them. A workload that is not listed is new, or cannot be read: it reaches nobody, and nobody reaches it."""

    workloads: Annotated[tuple[RuledWorkload, ...], Meta(max_length=_WORKLOADS_MAX)]
    policies: Annotated[tuple[ReadPolicy, ...], Meta(max_length=POLICIES_MAX + 1)]


NOTHING = ReadPolicy(selected=None, ingress=(), egress=())
"""What a policy comes to that cannot be read."""

CLOSED = NamespacePolicies(workloads=(), policies=(NOTHING,))
"""While nobody has said what the policies of a namespace come to."""
