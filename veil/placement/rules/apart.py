"""Keeps the replicas of a workload apart: says which nodes may take one more, given where the others are.

A *domain* is one organisation, one region or one node. Which domain a node belongs to is public, so no circuit is needed. Only
the coordinator knows where the replicas are.

* A round leaves out the organisations and regions that have their share. It names one node of each, so that the list stays
  short and does not show the holder. The nodes that are left have to be company (:mod:`veil.placement.rules.company`).
* A rule about single nodes leaves nobody out. Each node counts its own replicas and says in its encrypted table what follows.

Everything here is pure: the simulations in ``bench`` use it as the coordinator does.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from veil.placement import reasons
from veil.store.rows import NodeRow
from veil.types import PeerId
from veil.wire.apart import Apart, DomainKind
from veil.wire.placement.rounds import Exclusion

REGION_LABEL = "topology.kubernetes.io/region"
"""Nodes without this label count as one region."""

LEFT_OUT_AS: Mapping[DomainKind, str] = {"Organisation": reasons.ORGANISATION_SERVED, "Region": reasons.REGION_SERVED}
"""The reason of an exclusion that stands for its node's whole domain."""

Counts = Mapping[PeerId, int]
"""How many replicas each node has."""

Domains = Mapping[PeerId, str]
"""The domain of each eligible node."""


def domains_of(rows: Iterable[NodeRow], able: Collection[PeerId], by: DomainKind) -> Domains:
    """Returns the domain of each node in ``able``."""
    return {row.peer: _domain(row, by) for row in rows if row.peer in able}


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

    def counted(self, more: Counts) -> Counter[str]:
        """Returns the replicas of each domain, with ``more`` on these nodes."""
        return Counter(self.placed) + _by_domain(self.domains, more)

    def in_small_domains(self) -> list[PeerId]:
        sizes = Counter(self.domains.values())
        largest = max(sizes.values(), default=0)
        return [peer for peer, name in self.domains.items() if sizes[name] < largest]

    def served(self, taken: Counts, offered: Counts) -> set[str]:
        """Returns the domains that may get no further offer.

        An open offer counts against its own domain, and for no other: its node may still refuse.
        """
        if self.rule.preferred and not self.narrows:
            return set()
        sure, names = self.counted(taken), set(self.domains.values())
        most = sure + _by_domain(self.domains, offered)
        skew = self.rule.max_skew or int(self.rule.preferred)
        if not skew:
            return {name for name in names if most[name]}
        emptiest = sorted(names, key=sure.__getitem__)[:2]
        return {name for name in names if any(most[name] - sure[other] >= skew for other in emptiest if other != name)}


def _by_domain(domains: Domains, counts: Counts) -> Counter[str]:
    summed: Counter[str] = Counter()
    for peer, count in counts.items():
        if peer in domains:
            summed[domains[peer]] += count
    return summed


@dataclass(frozen=True, slots=True)
class Tally:
    """Holds all rules that count in one round."""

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
        able: Collection[PeerId],
        held: Counts,
        strangers: Collection[PeerId] = (),
    ) -> "Tally":
        """Returns the tally of a workload whose replicas are ``held``.

        Only the eligible nodes, ``able``, make domains: an organisation that has left is not the emptiest for ever. A replica on
        a cordoned node still counts for that node's domain.
        """
        counted = [
            DomainRule(one, domains_of(rows, able, one.by), _by_domain(domains_of(rows, held, one.by), held)) for one in rules
        ]
        return cls(counted, strangers)

    @property
    def strict(self) -> "Tally":
        """Returns the tally without the preferred rules that leave nodes out."""
        return replace(self, rules=[one for one in self.rules if not (one.rule.preferred and one.narrows)])

    @property
    def left_out(self) -> set[PeerId]:
        """Returns the nodes whose organisation or region has its share."""
        return Tally([one for one in self.rules if one.narrows]).barred({}, {})

    @property
    def exposed(self) -> set[PeerId]:
        """Returns the strangers whose domain has fewer nodes than the largest.

        If offers sought out such a node, it would get one whenever it has a mark, and the tenant would see its mark.
        """
        return {peer for one in self.rules for peer in one.in_small_domains() if peer in self.strangers}

    @property
    def ahead(self) -> set[PeerId]:
        """Returns the nodes that step back for a rule about single nodes: they have more replicas than the average."""
        averages = [(one, sum(one.placed.values()) / len(one.domains)) for one in self.rules if not one.narrows and one.domains]
        return {peer for one, average in averages for peer, name in one.domains.items() if one.placed.get(name, 0) > average}

    def barred(self, taken: Counts, offered: Counts) -> set[PeerId]:
        """Returns the nodes that may get no offer, once some replicas of the round are ``taken`` and more are ``offered``."""
        served = [(one.domains, one.served(taken, offered)) for one in self.rules]
        return {peer for domains, names in served for peer, name in domains.items() if name in names}.union(self.spared)

    def emptiest(self, peers: Iterable[PeerId], more: Counts) -> PeerId:
        """Returns the first of the nodes whose domains have the fewest replicas, with ``more`` on some nodes."""
        counted = [(one.domains, one.counted(more)) for one in self.rules]
        return min(peers, key=lambda peer: [*(counts[domains[peer]] for domains, counts in counted), more.get(peer, 0)])

    def exclusions(self, asked: Collection[PeerId]) -> list[Exclusion]:
        """Returns one exclusion for each organisation and region that has its share and a node among ``asked``."""
        found, left = [], set(asked)
        for one in (one for one in self.rules if one.narrows):
            served = one.served({}, {})
            first = {one.domains[peer]: peer for peer in sorted(left, reverse=True) if one.domains[peer] in served}
            found += [Exclusion(peer=peer, reason=LEFT_OUT_AS[one.rule.by]) for peer in first.values()]
            left = {peer for peer in left if one.domains[peer] not in served}
        return found


NO_RULES = Tally()


def excluded_nodes(rows: Sequence[NodeRow], able: Collection[PeerId], exclusions: Collection[Exclusion]) -> set[PeerId]:
    """Returns the nodes that ``exclusions`` name, and the eligible nodes of the domains that some of them stand for."""
    out = {PeerId(one.peer) for one in exclusions}
    for by, reason in LEFT_OUT_AS.items():
        if named := {one.peer for one in exclusions if one.reason == reason}:
            served = {_domain(row, by) for row in rows if row.peer in named}
            out |= {peer for peer, name in domains_of(rows, able, by).items() if name in served}
    return out


def unfounded(rules: Collection[Apart], exclusions: Collection[Exclusion], *, placed: int) -> list[Exclusion]:
    """Returns the exclusions of domains that cannot be right, for a workload with at most ``placed`` replicas outside the round.

    Members do not know where replicas are. But a domain that has its share has at least one, and the workload has a rule for it.
    """
    wrong = []
    for by, reason in LEFT_OUT_AS.items():
        named = [one for one in exclusions if one.reason == reason]
        if len(named) > (placed if any(rule.by == by for rule in rules) else 0):
            wrong += named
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
