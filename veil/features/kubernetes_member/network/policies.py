"""Writes what an Instance may reach as a NetworkPolicy of Kubernetes. Pure.

An Instance reaches an address outside the cluster if both the node's operator and its own NetworkPolicies in Veil allow it, as
under the firewall of a machine (:mod:`veil.host.agent.network.firewall`). Kubernetes' policies only add to each other, so the pod
gets a single one, with the intersection. Other Instances are not in it: connections to them go through the gateway, which
decides.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Network, collapse_addresses
from itertools import islice
from typing import NamedTuple

from veil.base.outbound.inside import CLOSED
from veil.base.settings.values import Destination
from veil.base.types import Obj, ReplicaKey
from veil.errors import LimitExceeded
from veil.features.kubernetes_member.marks import ROLE, PodRole, instance_annotations, instance_labels
from veil.host.services.routes import BLOCK_PORTS, OPEN_PORT
from veil.model.wire.network_policies import PolicyRule, Protocol, Rules

ENTRIES_MAX = 1024
"""How many networks and ranges of ports one Instance's policy may name. Every machine of the cluster has to load them."""

EVERYWHERE = IPv4Network("0.0.0.0/0")
NODE_POD: Obj = {"podSelector": {"matchLabels": {ROLE: PodRole.NODE.value}}}
_PROTOCOLS: tuple[Protocol, ...] = ("TCP", "UDP")


class PortSpan(NamedTuple):
    """Stands for the ports from ``first`` to ``last``."""

    protocol: Protocol
    first: int
    last: int


class _Target(NamedTuple):
    """Stands for the addresses of ``network`` except those of ``without``, at ``ports``. None means every port and protocol."""

    network: IPv4Network
    without: tuple[IPv4Network, ...] = ()
    ports: tuple[PortSpan, ...] | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class OutsideRules:
    """Holds which addresses outside the cluster the node's operator has closed or opened."""

    closed: tuple[IPv4Network, ...] = ()
    """Public networks that no Instance reaches."""
    allowed: tuple[Destination, ...] = ()
    """What the operator's own namespaces reach besides the internet."""

    @property
    def all_closed(self) -> tuple[IPv4Network, ...]:
        return tuple(collapse_addresses([*CLOSED, *self.closed]))


def egress_rules(outside: OutsideRules, *, own: bool, leaving: Rules) -> list[Obj]:
    """Returns Kubernetes' rules for the addresses outside the cluster that an Instance may reach.

    ``own`` is true in a namespace of the node's operator. ``leaving`` has the egress rules of the workload's NetworkPolicies in
    Veil, and is None if none limits it. Raises LimitExceeded.
    """
    permitted = [_Target(EVERYWHERE, outside.all_closed), *(map(_target_of, outside.allowed) if own else ())]
    wanted = [_Target(EVERYWHERE)] if leaving is None else (target for rule in leaving for target in _targets_of(rule))
    targets: dict[_Target, None] = {}
    entries = 0
    for number, target in enumerate(islice(wanted, ENTRIES_MAX + 1), 1):
        for common in filter(None, (_intersection(target, other) for other in permitted)):
            entries += 0 if common in targets else 1 + len(common.without) + len(common.ports or ())
            targets[common] = None
        if max(number, entries) > ENTRIES_MAX:
            raise LimitExceeded(f"its NetworkPolicies name more than {ENTRIES_MAX} networks and ports: it reaches none of them")
    return [_egress_rule(target) for target in targets]


def instance_policy(key: ReplicaKey, block: int | None, to_outside: Sequence[Obj]) -> Obj:
    """Returns an Instance's policy. ``block`` is its namespace's first port at the gateway; None for one without a network."""
    spans = [PortSpan("TCP", OPEN_PORT, OPEN_PORT)]
    if block is not None:
        spans += [PortSpan(protocol, block, block + BLOCK_PORTS - 1) for protocol in _PROTOCOLS]
    return network_policy(
        {"name": key.text, "labels": instance_labels(key), "annotations": instance_annotations(key)},
        ingress=[{"from": [NODE_POD]}] if block is not None else [],
        egress=[{"to": [NODE_POD], "ports": ports_of(spans)}, *to_outside],
    )


def network_policy(metadata: Obj, *, ingress: Sequence[Obj], egress: Sequence[Obj]) -> Obj:
    """Returns a policy that allows only this to the pods that have its own labels."""
    spec = {"podSelector": {"matchLabels": metadata["labels"]}, "policyTypes": ["Ingress", "Egress"]}
    return {"metadata": metadata, "spec": spec | {"ingress": [*ingress], "egress": [*egress]}}


def ports_of(spans: Iterable[PortSpan]) -> list[Obj]:
    """Returns the ``ports`` of a rule."""
    return [
        {"protocol": span.protocol, "port": span.first} | ({"endPort": span.last} if span.last > span.first else {})
        for span in spans
    ]


def _target_of(destination: Destination) -> _Target:
    if destination.ports is None:
        return _Target(destination.network)
    protocols = [protocol for protocol in _PROTOCOLS if destination.protocol in ("", protocol.lower())]
    ports = tuple(PortSpan(protocol, destination.ports[0], destination.ports[-1]) for protocol in protocols)
    return _Target(destination.network, (), ports)


def _targets_of(rule: PolicyRule) -> Iterator[_Target]:
    ports = tuple(PortSpan(span.protocol, span.first, span.last) for span in rule.ports) or None
    if rule.anybody:
        yield _Target(EVERYWHERE, (), ports)
    else:
        yield from (_Target(block.network, block.without, ports) for block in rule.networks)


def _intersection(first: _Target, second: _Target) -> _Target | None:
    """Returns the intersection; None if it is empty. Two networks are either disjoint, or one contains the other."""
    if not first.network.overlaps(second.network):
        return None
    network = max(first.network, second.network, key=lambda network: network.prefixlen)
    without = tuple(collapse_addresses(part for part in (*first.without, *second.without) if part.overlaps(network)))
    ports = _common_ports(first.ports, second.ports)
    return None if ports == () or any(map(network.subnet_of, without)) else _Target(network, without, ports)


def _common_ports(first: tuple[PortSpan, ...] | None, second: tuple[PortSpan, ...] | None) -> tuple[PortSpan, ...] | None:
    if first is None and second is None:
        return None
    all_ports = tuple(PortSpan(protocol, 1, 65535) for protocol in _PROTOCOLS)
    spans = (
        PortSpan(one.protocol, max(one.first, other.first), min(one.last, other.last))
        for one in first or all_ports
        for other in second or all_ports
        if one.protocol == other.protocol
    )
    return tuple(span for span in spans if span.first <= span.last)


def _egress_rule(target: _Target) -> Obj:
    block = {"cidr": str(target.network)} | ({"except": [*map(str, target.without)]} if target.without else {})
    return {"to": [{"ipBlock": block}]} | ({"ports": ports_of(target.ports)} if target.ports is not None else {})
