"""A committee member knows first hand which node holds which replica, and gives its keys to no other node meanwhile.

Holders say so themselves (:mod:`veil.placement.winner.announcements`). A holder counts until it lets go of the replica or falls
silent. No leaf outranks another here, because any of a shard's coordinators can append one. A member that has just begun
asks all nodes, and gives no key before they have answered or had the time to. Only the holders of replicas that run at most once
are durable (:mod:`veil.placement.committee.single_runs`).

Nodes have three cadences for that answer. A holder counts as silent after ``lease_s`` - ``renew_s``, so failover waits no
longer than the coordinator's lease.

A leaf makes a holder only in its workload's own shard, and only of an organisation in the workload's own list. The namespace's
list counts too, unless the Namespace was written after the append or the cluster has a state channel. A countersigned leaf is
checked against neither.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field

from veil.placement.committee.single_runs import SingleRuns
from veil.placement.effects import Effects, ProbePeer
from veil.placement.local import Local
from veil.placement.log.bindings import is_bound
from veil.placement.ports import SingleRunRecord
from veil.placement.rules.eligibility import anchored
from veil.placement.rules.numbers import may_stay_above
from veil.types import ObjectId, PeerId
from veil.wire.codec import digest
from veil.wire.placement.holders import HELD_MAX, Holding, HoldingHeard, digest_of
from veil.wire.placement.rounds import AnyBound, Leaf, Open

LISTEN_RENEWALS = 3
"""How many cadences a member that has just begun waits for nodes that do not answer its probes."""


@dataclass(slots=True)
class _Holder:
    """Holds what one node has announced: its proofs by name."""

    proofs: dict[bytes, AnyBound] = field(default_factory=dict)
    heard_s: float = float("-inf")
    unjudged: set[bytes] = field(default_factory=set)
    """The proofs that may be of single runs, and that this node's view did not confirm yet."""


class KnownHolders:
    """Answers announcements, and says which replicas of a round have a holder."""

    def __init__(self, local: Local, record: SingleRunRecord) -> None:
        self.local = local
        self._single_runs = SingleRuns(local, record)
        self._holders: dict[PeerId, _Holder] = {}
        self._of_workload: dict[bytes, dict[bytes, AnyBound]] = {}
        """The same proofs, by workload and name."""
        self._agreed: set[PeerId] = set()
        """The nodes whose whole list has been here."""
        self._listen_until_s: float | None = None
        """None while this node is in no committee."""
        self._probe_s = float("-inf")

    def on_holding(self, sender: PeerId, holding: Holding) -> HoldingHeard:
        """Takes an announcement. Its proofs are judged when a round asks, because this node's view may be behind."""
        if self.local.peer not in self.local.committee():
            return HoldingHeard(agrees=False)
        holder = self._holders.setdefault(sender, _Holder())
        holder.heard_s = self.local.now()
        for name in list(holder.proofs) if holding.whole else holding.dropped:
            self._drop(holder, name)
        for bound in holding.added:
            if bound.leaf.peer == sender and len(holder.proofs) < HELD_MAX:
                name = digest(bound)
                holder.proofs[name] = self._of_workload.setdefault(bound.leaf.object_id, {})[name] = bound
                holder.unjudged.add(name)
        self._single_runs.free(sender, holding.freed)
        self._record_single_runs(holder)
        self._single_runs.note_success(sender, holding.succeeded)
        agrees = digest_of(holder.proofs) == holding.digest
        if agrees:
            self._agreed.add(sender)
        return HoldingHeard(agrees=agrees)

    def _record_single_runs(self, holder: _Holder) -> None:
        holder.unjudged = {name for name in holder.unjudged if not self._single_runs.take(holder.proofs[name])}

    def would_forget(self, won: Leaf) -> bool:
        """True if the replica runs at most once, and this member's journal does not name its winner yet."""
        if (holder := self._holders.get(PeerId(won.peer))) is not None:
            self._record_single_runs(holder)
        return self._single_runs.lacks(won)

    def _drop(self, holder: _Holder, name: bytes) -> None:
        holder.unjudged.discard(name)
        if (bound := holder.proofs.pop(name, None)) is not None:
            proofs = self._of_workload[bound.leaf.object_id]
            del proofs[name]
            if not proofs:
                del self._of_workload[bound.leaf.object_id]

    def tick(self) -> Effects:
        """Begins to listen when this node joins a committee, and probes the nodes that it has not heard yet."""
        now, settings = self.local.now(), self.local.settings
        self._single_runs.tick()
        if self.local.peer not in self.local.committee():
            self._listen_until_s, self._agreed = None, set()
            return []
        if self._listen_until_s is None:
            self._listen_until_s = now + LISTEN_RENEWALS * settings.renew_s
        if now < self._probe_s or not self.is_listening:
            return []
        self._probe_s = now + settings.bound_retry_s
        return [ProbePeer(peer) for peer in self._unheard()]

    @property
    def is_listening(self) -> bool:
        """True while a node that answers may hold replicas of which this member has not heard."""
        return self._listen_until_s is None or (self.local.now() < self._listen_until_s and bool(self._unheard()))

    def _unheard(self) -> list[PeerId]:
        return [row.peer for row in self.local.view.nodes() if row.is_member and row.peer not in self._agreed]

    def held_before(self, opened: Open) -> tuple[int, ...]:
        """Returns the replicas of a round that need no place, because of what other rounds have placed."""
        return self._held(opened, opened.replicas, lambda leaf: leaf.round != opened.round)

    def ended_before(self, opened: Open) -> tuple[tuple[int, bool], ...]:
        """Returns the round's replicas that run at most once and whose holder is gone, each with whether it had succeeded."""
        heard = {one.leaf for one in self._of_workload.get(opened.object_id, {}).values() if self._answers(one.leaf)}
        gone = (one.leaf for one in self._single_runs.of(opened.object_id) if one.leaf not in heard and not self.is_listening)
        asked = (leaf for leaf in gone if leaf.generation == opened.generation and leaf.replica in opened.replicas)
        return tuple({leaf.replica: leaf in self._single_runs.succeeded for leaf in asked}.items())

    def is_held_by_another(self, opened: Open, won: Leaf) -> bool:
        """True if the replica of ``won`` needs no place, because of what other nodes or other replicas hold."""
        return bool(self._held(opened, (won.replica,), lambda leaf: (leaf.peer, leaf.replica) != (won.peer, won.replica)))

    def _held(self, opened: Open, replicas: Sequence[int], counts: Callable[[Leaf], bool]) -> tuple[int, ...]:
        """A number without a holder needs no place either while a higher number runs in its stead.

        Each winner's keys ask this, so the proofs of other numbers are judged only if they can make the count full.
        """
        proofs = self._of_workload.get(opened.object_id, {}).values()

        def held_by(bounds: Iterable[AnyBound], holds: Callable[[Leaf], bool] = self._answers) -> set[int]:
            rivals = (bound for bound in bounds if bound.leaf.generation == opened.generation and counts(bound.leaf))
            return {bound.leaf.replica for bound in rivals if holds(bound.leaf) and is_bound(self.local, bound)}

        held = held_by([bound for bound in proofs if bound.leaf.replica in replicas])
        held |= held_by(self._single_runs.of(opened.object_id), lambda leaf: leaf.replica in replicas)
        free = [replica for replica in replicas if replica not in held]
        found = anchored(self.local.view, ObjectId(opened.object_id))
        if found is not None and len(proofs) + len(free) > found.envelope.replicas and may_stay_above(found):
            held = held_by(proofs)
            free = free[: max(0, found.envelope.replicas - len(held))] if held else free
        return tuple(replica for replica in replicas if replica not in free)

    def _answers(self, leaf: Leaf) -> bool:
        """True if the holder of ``leaf`` is a member, and was heard of late."""
        since_s = self.local.now() - self.local.settings.holder_silent_s
        return leaf.peer in self.local.view.nodes().members and self._holders[PeerId(leaf.peer)].heard_s > since_s
