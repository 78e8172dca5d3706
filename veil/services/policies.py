"""Decides whether the NetworkPolicies of a namespace let a connection through. Pure.

A connection is judged at its source, by what leaves; and at its destination, by what enters. On one node the firewall asks
the same of these rules as the process that carries connections (:mod:`veil.agent.network.policy_rules`,
:mod:`veil.services.carrier.lookups`).
"""

import logging
from collections.abc import Iterable
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Network, IPv6Address, ip_address
from typing import NamedTuple

from veil.errors import WireInvalid
from veil.types import PeerId
from veil.wire.codec import decode
from veil.wire.network_policies import CLOSED, NamespacePolicies, PolicyRule, Protocol, ReadPolicy, Rules, Workloads

log = logging.getLogger(__name__)

SPACES_REMEMBERED = 256

SOMEWHERE = "0.0.0.0"  # noqa: S104 - nobody listens there
"""This address stands for a client from outside whose own is unknown. Only a rule for every address is for it."""


class Policies:
    """The NetworkPolicies of one namespace."""

    def __init__(self, said: NamespacePolicies | None) -> None:
        """``said`` is None for none."""
        self._policies = said.policies if said is not None else ()
        self._peers = {one.name: frozenset(map(PeerId, one.peers)) for one in said.workloads} if said is not None else {}

    def __bool__(self) -> bool:
        """True if the namespace has any policies."""
        return bool(self._policies)

    def entering(self, workload: str) -> Rules:
        """Returns the rules for who may connect to a workload; None if all may."""
        return self._rules(workload, [(one, one.ingress) for one in self._policies])

    def leaving(self, workload: str) -> Rules:
        """Returns the rules for where a workload may connect; None for everywhere."""
        return self._rules(workload, [(one, one.egress) for one in self._policies])

    def runs(self, peer: PeerId, workload: str) -> bool:
        """True if a home node says that ``peer`` runs the workload."""
        return peer in self._peers.get(workload, ())

    def workloads_on(self, peer: PeerId) -> Iterable[str]:
        """Returns the workloads that ``peer`` runs, by a home node's word."""
        return (workload for workload, peers in self._peers.items() if peer in peers)

    def _rules(self, workload: str, said: Iterable[tuple[ReadPolicy, Rules]]) -> Rules:
        """One that is new, or was not read, waits for a home node's word."""
        if not self._policies:
            return None
        if workload not in self._peers:
            return ()
        found = [rules for policy, rules in said if rules is not None and _is_among(workload, policy.selected)]
        return tuple(rule for rules in found for rule in rules if _is_among(workload, rule.selected)) if found else None


FREE = Policies(None)
SHUT = Policies(CLOSED)
"""These policies let no connection through."""

_EVERYWHERE = IPv4Network("0.0.0.0/0")


@lru_cache(maxsize=SPACES_REMEMBERED)
def policies_of(said: bytes) -> Policies:
    """Returns the policies that a :class:`veil.services.state.Space` has.

    Unreadable ones, which a node of an earlier version may have written, let nothing through.
    """
    try:
        return Policies(decode(said, NamespacePolicies) if said else None)
    except WireInvalid as error:
        log.warning("a namespace is closed, because its NetworkPolicies cannot be read: %s", error.message)
        return SHUT


class ConnectionSource(NamedTuple):
    """Who connects: an Instance of a workload, or a client from outside. For an unknown source only rules for all hold."""

    workload: str = ""
    client: str = ""

    @property
    def end(self) -> "End":
        """The source as rules name it: an address or a workload."""
        return ip_address(self.client) if self.client else self.workload


End = str | IPv4Address | IPv6Address
"""A workload by its name, or an address outside."""


def passes(rules: Rules, other: End, protocol: Protocol, port: int) -> bool:
    """True if one of the rules allows the other end, at this port of the connection's destination."""
    return rules is None or any(_is_allowed(rule, other) and _is_open(rule, protocol, port) for rule in rules)


def resolves(rules: Rules) -> bool:
    """True if names may be asked for that are not the namespace's own."""
    return rules is None or any(rule.resolves for rule in rules)


def _is_among(workload: str, workloads: Workloads) -> bool:
    return workloads is None or workload in workloads


def _is_allowed(rule: PolicyRule, other: End) -> bool:
    if rule.anybody:
        return True
    if isinstance(other, str):
        return bool(other) and _is_among(other, rule.workloads)
    if other.is_unspecified:
        return any(one.network == _EVERYWHERE and not one.without for one in rule.networks)
    return any(other in one.network and not any(other in outside for outside in one.without) for one in rule.networks)


def _is_open(rule: PolicyRule, protocol: Protocol, port: int) -> bool:
    return not rule.ports or any(one.protocol == protocol and one.first <= port <= one.last for one in rule.ports)
