"""Writes what an Instance may reach as a NetworkPolicy of Kubernetes. Pure.

It allows what the firewall of a machine allows (:mod:`veil.agent.network.firewall`), except for other Instances: all connections
between Instances go through the gateway, which asks Veil's own NetworkPolicies. Those about addresses outside are applied here.
Kubernetes' policies only add to each other, so the pod gets one, with the intersection.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Network, collapse_addresses
from itertools import islice
from typing import NamedTuple

from veil.errors import LimitExceeded
from veil.outbound.inside import CLOSED
from veil.pods.marks import ROLE, PodRole, instance_annotations, instance_labels
from veil.services.routes import BLOCK_PORTS, OPEN_PORT
from veil.settings.values import Destination
from veil.types import Obj, ReplicaKey
from veil.wire.network_policies import PolicyRule, Protocol, Rules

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


class _Reach(NamedTuple):
    """Stands for the addresses of ``network`` except those of ``without``, at ``ports``. None means every port and protocol."""

    network: IPv4Network
    without: tuple[IPv4Network, ...] = ()
    ports: tuple[PortSpan, ...] | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class OutsideRules:
    """Holds what the node's operator says about addresses outside."""

    closed: tuple[IPv4Network, ...] = ()
    """Public networks that no Instance reaches."""
    allowed: tuple[Destination, ...] = ()
    """What the operator's own namespaces reach besides the internet."""

    @property
    def all_closed(self) -> tuple[IPv4Network, ...]:
        return tuple(collapse_addresses([*CLOSED, *self.closed]))


def outward(outside: OutsideRules, *, own: bool, leaving: Rules) -> list[Obj]:
    """Returns the egress rules for addresses outside. ``leaving`` is what Veil's NetworkPolicies allow the workload.

    Raises LimitExceeded.
    """
    permitted = [_Reach(EVERYWHERE, outside.all_closed), *(map(_allowed, outside.allowed) if own else ())]
    wanted = [_Reach(EVERYWHERE)] if leaving is None else (reach for rule in leaving for reach in _reaches_of(rule))
    reaches: dict[_Reach, None] = {}
    entries = 0
    for number, wanted_reach in enumerate(islice(wanted, ENTRIES_MAX + 1), 1):
        for common in filter(None, (_intersection(wanted_reach, other) for other in permitted)):
            entries += 0 if common in reaches else 1 + len(common.without) + len(common.ports or ())
            reaches[common] = None
        if max(number, entries) > ENTRIES_MAX:
            raise LimitExceeded(f"its NetworkPolicies name more than {ENTRIES_MAX} networks and ports: it reaches none of them")
    return [_rule(reach) for reach in reaches]


def instance_policy(key: ReplicaKey, block: int | None, outwards: Sequence[Obj]) -> Obj:
    """Returns an Instance's policy. ``block`` is its namespace's first port at the gateway; None for one without a network."""
    spans = [PortSpan("TCP", OPEN_PORT, OPEN_PORT)]
    if block is not None:
        spans += [PortSpan(protocol, block, block + BLOCK_PORTS - 1) for protocol in _PROTOCOLS]
    return network_policy(
        {"name": key.text, "labels": instance_labels(key), "annotations": instance_annotations(key)},
        ingress=[{"from": [NODE_POD]}] if block is not None else [],
        egress=[{"to": [NODE_POD], "ports": ports_of(spans)}, *outwards],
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


def _allowed(to: Destination) -> _Reach:
    if to.ports is None:
        return _Reach(to.network)
    protocols = [protocol for protocol in _PROTOCOLS if to.protocol in ("", protocol.lower())]
    return _Reach(to.network, (), tuple(PortSpan(protocol, to.ports[0], to.ports[-1]) for protocol in protocols))


def _reaches_of(rule: PolicyRule) -> Iterator[_Reach]:
    ports = tuple(PortSpan(span.protocol, span.first, span.last) for span in rule.ports) or None
    if rule.anybody:
        yield _Reach(EVERYWHERE, (), ports)
    else:
        yield from (_Reach(block.network, block.without, ports) for block in rule.networks)


def _intersection(first: _Reach, second: _Reach) -> _Reach | None:
    """Returns the intersection; None if it is empty. Two networks are either disjoint, or one contains the other."""
    if not first.network.overlaps(second.network):
        return None
    network = max(first.network, second.network, key=lambda network: network.prefixlen)
    without = tuple(collapse_addresses(part for part in (*first.without, *second.without) if part.overlaps(network)))
    ports = _common_ports(first.ports, second.ports)
    return None if ports == () or any(map(network.subnet_of, without)) else _Reach(network, without, ports)


def _common_ports(first: tuple[PortSpan, ...] | None, second: tuple[PortSpan, ...] | None) -> tuple[PortSpan, ...] | None:
    if first is None and second is None:
        return None
    every = tuple(PortSpan(protocol, 1, 65535) for protocol in _PROTOCOLS)
    spans = (
        PortSpan(mine.protocol, max(mine.first, theirs.first), min(mine.last, theirs.last))
        for mine in first or every
        for theirs in second or every
        if mine.protocol == theirs.protocol
    )
    return tuple(span for span in spans if span.first <= span.last)


def _rule(reach: _Reach) -> Obj:
    block = {"cidr": str(reach.network)} | ({"except": [*map(str, reach.without)]} if reach.without else {})
    return {"to": [{"ipBlock": block}]} | ({"ports": ports_of(reach.ports)} if reach.ports is not None else {})
