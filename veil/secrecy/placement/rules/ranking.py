"""Chooses each shard's coordinators for a term, by rendezvous hashing. Every reader of the chain gets the same order.

The seed and the members come from the last block before the term, so no node can choose them once the term runs. The order does
not depend on which nodes are alive: if a coordinator is silent, the next one acts.

A cluster in its first term has no such block. It ranks the nodes that are Active now, and any of them may append to the log.
Readers then agree on which appends count, which matters more than which node acts.

While the chain has stopped no term ends, yet each entry of the log needs coordinators of two organisations. So with a channel on
standby, *reserves* follow the coordinators until three organisations have one. They sign and stand in, but their appends never
count.
"""

import hashlib
from collections.abc import Callable

from veil.base.bounded_dict import BoundedDict
from veil.base.caches import object_cache
from veil.base.types import SHARDS, ClusterId, ObjectId, PeerId, Shard, Term
from veil.model.store.rows import LogRow
from veil.secrecy.placement.ports import ClusterView
from veil.secrecy.placement.settings import COORDINATORS

ACTIVE = "Active"

REMEMBERED = 4096
"""How many hashes and orders are remembered: they are asked for at every tick."""


@object_cache(REMEMBERED)
def shard_of(object_id: ObjectId) -> Shard:
    """Returns the shard whose log an object's replicas are in."""
    return Shard(int.from_bytes(hashlib.sha256(b"veil/shard.1" + object_id).digest()[:8], "big") % SHARDS)


@object_cache(REMEMBERED)
def order(shard: Shard, term: Term, members: tuple[PeerId, ...], seed: bytes) -> tuple[PeerId, ...]:
    """Returns all members, highest weight first."""
    prefix = b"veil/rank.1" + term.to_bytes(8, "big") + shard.to_bytes(1, "big") + hashlib.sha256(seed).digest()
    return tuple(sorted(members, key=lambda peer: hashlib.sha256(prefix + peer).digest(), reverse=True))


class Ranking:
    """Computes the ranks as ``view`` shows them now: a reorg of a term's last block changes them."""

    def __init__(self, view: ClusterView, cluster: ClusterId, chain_stands: Callable[[], bool] = lambda: False) -> None:
        self._chain_stands = chain_stands
        self._view = view
        self._cluster = cluster
        self._coordinators = BoundedDict[tuple[Shard, Term], tuple[tuple[PeerId, ...], bytes, tuple[PeerId, ...]]](REMEMBERED)
        """Caches each term's members, seed and coordinators: every renewal asks, and :func:`order` hashes all members."""

    def term(self) -> Term:
        """Returns the term of the newest block here."""
        return self._view.term()

    def ranks(self, shard: Shard, term: Term) -> tuple[PeerId, ...]:
        """Returns all of the term's members, coordinator first."""
        members = self._view.term_members(term)
        if not members:
            return order(shard, term, self._active(), self._cluster)
        return order(shard, term, members, self._view.term_seed(term))

    def coordinators(self, shard: Shard, term: Term) -> tuple[PeerId, ...]:
        """Returns the nodes whose messages count, in the order in which they act."""
        first = self._first_ranks(shard, term)
        if not self._chain_stands() or not self._view.policy().channel_standby or term != self.term():
            return first
        return first + self._view.nodes().derived(("reserves", shard, term), lambda: self._reserves(shard, term, first))

    def _reserves(self, shard: Shard, term: Term, first: tuple[PeerId, ...]) -> tuple[PeerId, ...]:
        members = self._view.nodes().members
        organisations = {members[peer].organisation for peer in first if peer in members}
        reserves = []
        for peer in order(shard, term, tuple(members), self._cluster):
            if (
                len(organisations) < COORDINATORS
                and not members[peer].is_small
                and members[peer].organisation not in organisations
            ):
                organisations.add(members[peer].organisation)
                reserves.append(peer)
        return tuple(reserves)

    def _first_ranks(self, shard: Shard, term: Term) -> tuple[PeerId, ...]:
        members = self._view.term_members(term)
        seed = self._view.term_seed(term)
        cached = self._coordinators.get((shard, term))
        if cached is None or not members or cached[0] is not members or cached[1] != seed:
            cached = (members, seed, self.ranks(shard, term)[:COORDINATORS])
            self._coordinators[shard, term] = cached
        return cached[2]

    def may_coordinate(self, peer: PeerId, shard: Shard, term: Term) -> bool:
        """True if ``peer`` may open rounds of ``shard`` in ``term``, which must be within one of this node's present term."""
        return abs(term - self.term()) <= 1 and peer in self.coordinators(shard, term)

    def has_coordinated(self, peer: PeerId, shard: Shard, term: Term) -> bool:
        """True if ``peer`` was among the first ranks in a term that has begun.

        In a term without members of its own, any proven node counts as such, as in :meth:`counts`.
        """
        if term > self.term():
            return False
        if not self._view.term_members(term):
            return (node := self._view.nodes().by_peer.get(peer)) is not None and node.proven
        return peer in self._first_ranks(shard, term)

    def may_have_signed(self, peer: PeerId, shard: Shard, term: Term) -> bool:
        """True if ``peer`` was among the first ranks, or may have been a reserve: the chain does not show who those were."""
        may_be_reserve = self._view.policy().channel_standby and term <= self.term() and peer in self._view.nodes().members
        return may_be_reserve or self.has_coordinated(peer, shard, term)

    def is_coordinator_of(self, peer: PeerId, object_id: ObjectId) -> bool:
        """True if ``peer`` may coordinate the object's shard in the present term."""
        return peer in self.coordinators(shard_of(object_id), self.term())

    def counts(self, row: LogRow) -> bool:
        """True if an append counts: at its block, its sender operated one of the shard's coordinators of that term."""
        nodes = self._view.nodes().by_peer
        peers = self._first_ranks(Shard(row.shard), row.term) if self._view.term_members(row.term) else nodes
        return any((node := nodes.get(peer)) is not None and node.proven and node.is_of(row.sender, row.block) for peer in peers)

    def _active(self) -> tuple[PeerId, ...]:
        rows = self._view.nodes()
        return rows.derived(
            ACTIVE, lambda: tuple(row.peer for row in rows if row.proven and row.status == ACTIVE and not row.is_small)
        )
