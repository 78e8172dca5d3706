"""Decides whether the NetworkPolicies of a namespace let a connection through. Pure.

A connection is judged at its source, by what leaves; and at its destination, by what enters. On one node the firewall asks
the same of these rules as the process that carries connections (:mod:`veil.host.agent.network.policy_rules`,
:mod:`veil.host.services.carrier.lookups`).
"""

import logging
from collections.abc import Iterable
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Network, IPv6Address, ip_address
from typing import NamedTuple

from veil.base.types import PeerId
from veil.errors import WireInvalid
from veil.model.wire.codec import decode
from veil.model.wire.network_policies import CLOSED, NamespacePolicies, PolicyRule, Protocol, ReadPolicy, Rules, Workloads

log = logging.getLogger(__name__)

SPACES_REMEMBERED = 256

SOMEWHERE = "0.0.0.0"  # noqa: S104 - nobody listens there
"""This address stands for an outside client whose real address is unknown. Only a rule for every address matches it."""


class Policies:
    """The NetworkPolicies of one namespace."""

    def __init__(self, said: NamespacePolicies | None) -> None:
        """``said`` is None for a namespace without policies."""
        self._policies = said.policies if said is not None else ()
        self._peers = (
            {workload.name: frozenset(map(PeerId, workload.peers)) for workload in said.workloads} if said is not None else {}
        )

    def __bool__(self) -> bool:
        """True if the namespace has any policies."""
        return bool(self._policies)

    def entering(self, workload: str) -> Rules:
        """Returns the rules for who may connect to a workload; None if all may."""
        return self._rules(workload, [(policy, policy.ingress) for policy in self._policies])

    def leaving(self, workload: str) -> Rules:
        """Returns the rules for where a workload may connect; None for everywhere."""
        return self._rules(workload, [(policy, policy.egress) for policy in self._policies])

    def runs(self, peer: PeerId, workload: str) -> bool:
        """True if a home node says that ``peer`` runs the workload."""
        return peer in self._peers.get(workload, ())

    def workloads_on(self, peer: PeerId) -> Iterable[str]:
        """Returns the workloads that ``peer`` runs, according to a home node."""
        return (workload for workload, peers in self._peers.items() if peer in peers)

    def _rules(self, workload: str, rules_by_policy: Iterable[tuple[ReadPolicy, Rules]]) -> Rules:
        """Returns the rules that apply to a workload; None if no policy selects it.

        A workload that the home node has not listed yet, as it is new or was not read, gets no connections until it is listed.
        """
        if not self._policies:
            return None
        if workload not in self._peers:
            return ()
        selecting = [rules for policy, rules in rules_by_policy if rules is not None and _is_among(workload, policy.selected)]
        return tuple(rule for rules in selecting for rule in rules if _is_among(workload, rule.selected)) if selecting else None


FREE = Policies(None)
SHUT = Policies(CLOSED)
"""These policies let no connection through."""

_EVERYWHERE = IPv4Network("0.0.0.0/0")


@lru_cache(maxsize=SPACES_REMEMBERED)
def policies_of(said: bytes) -> Policies:
    """Returns the policies that a :class:`veil.host.services.state.Space` has.

    Unreadable ones, which a node of an earlier version may have written, let nothing through.
    """
    try:
        return Policies(decode(said, NamespacePolicies) if said else None)
    except WireInvalid as error:
        log.warning("a namespace is closed, because its NetworkPolicies cannot be read: %s", error.message)
        return SHUT


class ConnectionSource(NamedTuple):
    """Names the source of a connection: an Instance's workload, or an outside client.

    Only rules for all match an unknown source.
    """

    workload: str = ""
    client: str = ""
    address: str = ""
    """The Instance's own address. The server sees it, and no rule depends on it."""

    @property
    def end(self) -> End:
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
        return any(block.network == _EVERYWHERE and not block.without for block in rule.networks)
    return any(other in block.network and not any(other in excluded for excluded in block.without) for block in rule.networks)


def _is_open(rule: PolicyRule, protocol: Protocol, port: int) -> bool:
    return not rule.ports or any(ports.protocol == protocol and ports.first <= port <= ports.last for ports in rule.ports)
