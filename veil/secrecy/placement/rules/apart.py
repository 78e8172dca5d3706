"""Keeps the replicas of a workload apart: says which nodes may take one more, given where the others are.

A *domain* is one organisation, one region or one node. Which domain a node belongs to is public, so no circuit is needed. Only
the coordinator knows where the replicas are. A domain *has its share* if a rule allows it no further replica for now.

* A round leaves out the organisations and regions that have their share. It names one node of each, so that the list stays
  short and does not show the holder. The nodes that are left have to be company (:mod:`veil.secrecy.placement.rules.company`).
* A rule about single nodes leaves no node out. Each node counts its own replicas and says in its encrypted table what follows.

Everything here is pure: the simulations in ``bench`` use it as the coordinator does.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from veil.base.types import PeerId
from veil.model.store.rows import NodeRow
from veil.model.wire.placement.rounds import Exclusion
from veil.model.wire.placement_rules import Apart, DomainKind
from veil.secrecy.placement import reasons

REGION_LABEL = "topology.kubernetes.io/region"
"""Nodes without this label count as one region."""

LEFT_OUT_AS: Mapping[DomainKind, str] = {"Organisation": reasons.ORGANISATION_SERVED, "Region": reasons.REGION_SERVED}
"""The reason of an exclusion that stands for its node's whole domain."""

Counts = Mapping[PeerId, int]
"""How many replicas each node has."""

Domains = Mapping[PeerId, str]
"""The domain of each eligible node."""


def domains_of(rows: Iterable[NodeRow], eligible_peers: Collection[PeerId], by: DomainKind) -> Domains:
    """Returns the domain of each node in ``eligible_peers``."""
    return {row.peer: _domain(row, by) for row in rows if row.peer in eligible_peers}


def _domain(row: NodeRow, by: DomainKind) -> str:
    if by == "Organisation":
        return row.organisation
    return row.labels.get(REGION_LABEL, "") if by == "Region" else row.peer.hex()


@dataclass(frozen=True, slots=True)
class DomainRule:
    """Holds one rule with the domains that it counts, and the replicas that each has before a round."""

    rule: Apart
    domains: Domains
    placed: Mapping[str, int]

    @property
    def narrows(self) -> bool:
        """True if a round leaves out the domains that have their share."""
        return self.rule.by in LEFT_OUT_AS

    def counts_with(self, more: Counts) -> Counter[str]:
        """Returns the replicas of each domain, with ``more`` on these nodes."""
        return Counter(self.placed) + _by_domain(self.domains, more)

    def in_small_domains(self) -> list[PeerId]:
        sizes = Counter(self.domains.values())
        largest = max(sizes.values(), default=0)
        return [peer for peer, name in self.domains.items() if sizes[name] < largest]

    def full_domains(self, taken: Counts, offered: Counts) -> set[str]:
        """Returns the domains that may get no further offer.

        An open offer counts against its own domain, and for no other: its node may still refuse.
        """
        if self.rule.preferred and not self.narrows:
            return set()
        accepted = self.counts_with(taken)
        names = set(self.domains.values())
        with_offers = accepted + _by_domain(self.domains, offered)
        skew = self.rule.max_skew or int(self.rule.preferred)
        if not skew:
            return {name for name in names if with_offers[name]}
        emptiest = sorted(names, key=accepted.__getitem__)[:2]
        return {name for name in names if any(with_offers[name] - accepted[other] >= skew for other in emptiest if other != name)}


def _by_domain(domains: Domains, counts: Counts) -> Counter[str]:
    totals: Counter[str] = Counter()
    for peer, count in counts.items():
        if peer in domains:
            totals[domains[peer]] += count
    return totals


@dataclass(frozen=True, slots=True)
class Tally:
    """Holds the rules that keep a workload's replicas apart in one round, each with the replicas that its domains have."""

    rules: Sequence[DomainRule] = ()
    strangers: Collection[PeerId] = ()
    """The nodes that have given the workload's owner no permission to ask them alone."""
    spared: Collection[PeerId] = ()
    """These nodes get no offer, whatever their domains have."""

    @classmethod
    def of(
        cls,
        rules: Iterable[Apart],
        rows: Sequence[NodeRow],
        eligible_peers: Collection[PeerId],
        held: Counts,
        strangers: Collection[PeerId] = (),
    ) -> Tally:
        """Returns the tally of a workload whose replicas are ``held``.

        Only the eligible nodes, ``eligible_peers``, make domains: an organisation that has left is not the emptiest for ever. A
        replica on a cordoned node still counts for that node's domain.
        """
        domain_rules = [
            DomainRule(rule, domains_of(rows, eligible_peers, rule.by), _by_domain(domains_of(rows, held, rule.by), held))
            for rule in rules
        ]
        return cls(domain_rules, strangers)

    @property
    def strict(self) -> Tally:
        """Returns the tally without the preferred rules that leave nodes out."""
        return replace(self, rules=[entry for entry in self.rules if not (entry.rule.preferred and entry.narrows)])

    @property
    def left_out(self) -> set[PeerId]:
        """Returns the nodes whose organisation or region has its share."""
        return Tally([rule for rule in self.rules if rule.narrows]).barred_nodes({}, {})

    @property
    def exposed(self) -> set[PeerId]:
        """Returns the strangers whose domain has fewer nodes than the largest.

        If offers sought out such a node, it would get one whenever it has a mark, and the tenant would see its mark.
        """
        return {peer for rule in self.rules for peer in rule.in_small_domains() if peer in self.strangers}

    @property
    def ahead(self) -> set[PeerId]:
        """Returns the nodes that have more replicas than the average, so that a rule about single nodes puts others first."""
        nodes: set[PeerId] = set()
        for rule in self.rules:
            if rule.domains and not rule.narrows:
                average = sum(rule.placed.values()) / len(rule.domains)
                nodes.update(peer for peer, name in rule.domains.items() if rule.placed.get(name, 0) > average)
        return nodes

    def barred_nodes(self, taken: Counts, offered: Counts) -> set[PeerId]:
        """Returns the nodes that may get no offer, once some replicas of the round are ``taken`` and more are ``offered``."""
        full = [(rule.domains, rule.full_domains(taken, offered)) for rule in self.rules]
        return {peer for domains, names in full for peer, name in domains.items() if name in names}.union(self.spared)

    def emptiest(self, peers: Iterable[PeerId], more: Counts) -> PeerId:
        """Returns the first of the nodes whose domains have the fewest replicas, with ``more`` on some nodes."""
        per_rule = [(rule.domains, rule.counts_with(more)) for rule in self.rules]
        return min(peers, key=lambda peer: [*(counts[domains[peer]] for domains, counts in per_rule), more.get(peer, 0)])

    def exclusions(self, asked: Collection[PeerId]) -> list[Exclusion]:
        """Returns one exclusion for each organisation and region that has its share and a node among ``asked``."""
        exclusions = []
        remaining = set(asked)
        for domain_rule in self.rules:
            if not domain_rule.narrows:
                continue
            full = domain_rule.full_domains({}, {})
            first = {
                domain_rule.domains[peer]: peer for peer in sorted(remaining, reverse=True) if domain_rule.domains[peer] in full
            }
            exclusions += [Exclusion(peer=peer, reason=LEFT_OUT_AS[domain_rule.rule.by]) for peer in first.values()]
            remaining = {peer for peer in remaining if domain_rule.domains[peer] not in full}
        return exclusions


NO_RULES = Tally()


def excluded_nodes(rows: Sequence[NodeRow], eligible_peers: Collection[PeerId], exclusions: Collection[Exclusion]) -> set[PeerId]:
    """Returns the nodes that ``exclusions`` name, and the eligible nodes of the domains that some of them stand for."""
    excluded = {PeerId(exclusion.peer) for exclusion in exclusions}
    for by, reason in LEFT_OUT_AS.items():
        if representatives := {exclusion.peer for exclusion in exclusions if exclusion.reason == reason}:
            served = {_domain(row, by) for row in rows if row.peer in representatives}
            excluded |= {peer for peer, name in domains_of(rows, eligible_peers, by).items() if name in served}
    return excluded


def unfounded_exclusions(rules: Collection[Apart], exclusions: Collection[Exclusion], *, placed: int) -> list[Exclusion]:
    """Returns the exclusions of domains that cannot be right, for a workload with at most ``placed`` replicas outside the round.

    Members do not know where replicas are. But a domain that has its share has at least one, and the workload has a rule for it.
    """
    wrong = []
    for by, reason in LEFT_OUT_AS.items():
        of_this_kind = [exclusion for exclusion in exclusions if exclusion.reason == reason]
        if len(of_this_kind) > (placed if any(rule.by == by for rule in rules) else 0):
            wrong += of_this_kind
    return wrong


@dataclass(frozen=True, slots=True)
class NodeShare:
    """Compares the replicas that a node has ``held`` with the ``average`` of the eligible nodes, rounded down."""

    rules: Sequence[Apart] = ()
    held: int = 0
    average: int = 0

    @property
    def is_exceeded(self) -> bool:
        """True if a strict rule forbids one more replica here.

        The emptiest node has at most the average, so this never forbids what the coordinator's exact count allows.
        """
        skews = [rule.max_skew for rule in self.rules if rule.by == "Node" and not rule.preferred]
        return any(self.held - self.average >= skew if skew else self.held > 0 for skew in skews)

    @property
    def is_ahead(self) -> bool:
        """True if a rule wants other nodes to come first."""
        return self.held > self.average and any(rule.by == "Node" for rule in self.rules)
