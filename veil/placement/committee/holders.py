"""A committee member knows first hand which node holds which replica, and gives its keys to no other node meanwhile.

Holders say so themselves (:mod:`veil.placement.winner.announcements`). A holder counts until it lets go of the replica or falls
silent. No leaf outranks another here, because any of a shard's coordinators can append one. A member that has just begun
asks all nodes, and gives no key before they have answered or had the time to. Only the holders of replicas that run at most once
are durable (:mod:`veil.placement.committee.single_runs`).

Nodes have three cadences for that answer. A holder counts as silent after ``lease_s`` - ``renew_s``, so failover waits no
longer than the coordinator's lease.

The member answers a new claim with its endorsement (:mod:`veil.placement.committee.endorser`), until the holder shows that. Where
the cluster requires endorsements, a claim that the member has no ground to endorse keeps no other node from the replica.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from itertools import chain, repeat

from veil.placement.committee.endorser import Endorser
from veil.placement.committee.single_runs import SingleRuns
from veil.placement.effects import Effects, ProbePeer
from veil.placement.gate.claims import ReplicaClaim, is_endorsed, is_listed, is_plausible, needs_endorsements
from veil.placement.local import Local
from veil.placement.log.bindings import is_bound
from veil.placement.ports import SingleRunRecord
from veil.placement.rules.eligibility import anchored
from veil.placement.rules.numbers import may_stay_above
from veil.types import ObjectId, PeerId
from veil.wire.codec import encode
from veil.wire.placement.endorsements import LEAVES_MAX, UNENDORSED, EndorsedLeaves
from veil.wire.placement.holders import HELD_MAX, EndorsedHolding, Holding, HoldingHeard, digest_of, name_of
from veil.wire.placement.rounds import AnyBound, Leaf, Open

LISTEN_RENEWALS = 3
"""How many cadences a member that has just begun waits for nodes that do not answer its probes."""


@dataclass(slots=True)
class _Holder:
    """Holds what one node has announced: its claims by name."""

    claims: dict[bytes, ReplicaClaim] = field(default_factory=dict)
    heard_s: float = float("-inf")
    unjudged: set[bytes] = field(default_factory=set)
    """The proofs that may be of single runs, and that this node's view did not confirm yet."""
    signatures: dict[Leaf, bytes] = field(default_factory=dict)
    """This member's endorsements of the claims."""
    unsettled: set[bytes] = field(default_factory=set)
    """The claims that this member has not endorsed, or whose holder does not show that endorsement yet."""
    sent: set[bytes] = field(default_factory=set)
    """Those of them whose signature was sent after the last announcement."""
    wants_endorsements: bool = False


class KnownHolders:
    """Answers announcements, and says which replicas of a round have a holder."""

    def __init__(self, local: Local, record: SingleRunRecord) -> None:
        self.local = local
        self._single_runs = SingleRuns(local, record)
        self.endorser = Endorser(local)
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
        holder.wants_endorsements, holder.sent = isinstance(holding, EndorsedHolding), set()
        for name in list(holder.claims) if holding.whole else holding.dropped:
            self._drop(holder, name)
        shown = holding.endorsements if isinstance(holding, EndorsedHolding) else ()
        for claim in map(ReplicaClaim, holding.added, chain(shown, repeat(UNENDORSED))):
            if claim.leaf.peer == sender and len(holder.claims) < HELD_MAX:
                self._add(holder, claim)
        if holding.whole or holding.dropped:
            leaves = {claim.leaf for claim in holder.claims.values()}
            holder.signatures = {leaf: signature for leaf, signature in holder.signatures.items() if leaf in leaves}
        self._judge(holder)
        self._single_runs.free(sender, holding.freed)
        self._record_single_runs(holder)
        self._single_runs.note_success(sender, holding.succeeded)
        agrees = digest_of(holder.claims) == holding.digest
        if agrees:
            self._agreed.add(sender)
        return HoldingHeard(agrees=agrees)

    def _add(self, holder: _Holder, claim: ReplicaClaim) -> None:
        name = name_of(encode(claim.bound), claim.endorsements)
        holder.claims[name] = claim
        self._of_workload.setdefault(claim.leaf.object_id, {})[name] = claim.bound
        holder.unjudged.add(name)
        holder.unsettled.add(name)

    def _record_single_runs(self, holder: _Holder) -> None:
        for name in list(holder.unjudged):
            bound = holder.claims[name].bound
            if self._counts(bound.leaf) and self._single_runs.take(bound):
                holder.unjudged.remove(name)

    # endorsements

    def endorse(self, *, judge_again: bool = False) -> Effects:
        """Sends holders the signatures that they lack. ``judge_again``: a claim may have got a ground since it came."""
        effects: Effects = []
        for peer, holder in self._holders.items():
            if judge_again and holder.unsettled:
                self._judge(holder)
                self._record_single_runs(holder)
            unsent = sorted(holder.unsettled - holder.sent) if holder.wants_endorsements else []
            leaves = {name: holder.claims[name].leaf for name in unsent if holder.claims[name].leaf in holder.signatures}
            holder.sent.update(leaves)
            signed = tuple((leaf, holder.signatures[leaf]) for leaf in leaves.values())
            for begin in range(0, len(signed), LEAVES_MAX):
                effects.append(self.local.send(peer, EndorsedLeaves(leaves=signed[begin : begin + LEAVES_MAX])))
        return effects

    @property
    def waits_for_chain(self) -> bool:
        """True if a winner waits for an endorsement, and this node has not read its append yet."""
        claims = (holder.claims[name] for holder in self._holders.values() for name in holder.unsettled)
        return any(self.endorser.has_granted(claim.leaf) and not is_bound(self.local, claim.bound) for claim in claims)

    def _judge(self, holder: _Holder) -> None:
        for name in sorted(holder.unsettled):
            claim = holder.claims[name]
            if claim.leaf not in holder.signatures and self._has_ground(claim) and (signature := self.endorser.sign(claim.leaf)):
                holder.signatures[claim.leaf] = signature
            is_shown = not holder.wants_endorsements or self.local.peer in dict(claim.endorsements.signatures)
            if claim.leaf in holder.signatures and is_shown:
                holder.unsettled.remove(name)

    def _has_ground(self, claim: ReplicaClaim) -> bool:
        leaf = claim.leaf
        if is_endorsed(self.local, claim):
            return True
        is_granted = self.endorser.has_granted(leaf)
        if not (is_granted or self.endorser.may_adopt(claim.bound)) or self.is_listening:
            return False
        if not self._is_heard(leaf) or not is_plausible(self.local, claim.bound):
            return False
        return not (self.is_held_by_another(leaf) if is_granted else self._is_contested(leaf))

    def _is_contested(self, leaf: Leaf) -> bool:
        """True if another node that answers claims the replica too, with or without endorsements."""
        for bound in self._of_workload[leaf.object_id].values():
            rival = bound.leaf
            is_rival = rival.peer != leaf.peer and (rival.generation, rival.replica) == (leaf.generation, leaf.replica)
            if is_rival and self._is_heard(rival) and is_plausible(self.local, bound):
                return True
        return False

    # who holds what

    def would_forget(self, won: Leaf) -> bool:
        """True if the replica runs at most once, and this member's journal does not name its winner yet."""
        if (holder := self._holders.get(PeerId(won.peer))) is not None:
            self._record_single_runs(holder)
        return self._single_runs.lacks(won)

    def _drop(self, holder: _Holder, name: bytes) -> None:
        holder.unjudged.discard(name)
        holder.unsettled.discard(name)
        if (claim := holder.claims.pop(name, None)) is not None:
            proofs = self._of_workload[claim.leaf.object_id]
            del proofs[name]
            if not proofs:
                del self._of_workload[claim.leaf.object_id]

    def tick(self) -> Effects:
        """Begins to listen when this node joins a committee, and probes the nodes that it has not heard yet."""
        now, settings = self.local.now(), self.local.settings
        self._single_runs.tick()
        self.endorser.tick()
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

    def is_held_by_another(self, won: Leaf) -> bool:
        """True if the replica of ``won`` needs no place, because of what other nodes or other replicas hold."""
        return bool(self._held(won, (won.replica,), lambda leaf: (leaf.peer, leaf.replica) != (won.peer, won.replica)))

    def _held(self, template: Open | Leaf, replicas: Sequence[int], counts: Callable[[Leaf], bool]) -> tuple[int, ...]:
        """A number without a holder needs no place either while a higher number runs in its stead.

        Each winner's keys ask this, so the proofs of other numbers are judged only if they can make the count full.
        """
        proofs = self._of_workload.get(template.object_id, {}).values()

        def held_by(bounds: Iterable[AnyBound], holds: Callable[[Leaf], bool] = self._answers) -> set[int]:
            rivals = (bound for bound in bounds if bound.leaf.generation == template.generation and counts(bound.leaf))
            return {bound.leaf.replica for bound in rivals if holds(bound.leaf) and is_bound(self.local, bound)}

        held = held_by([bound for bound in proofs if bound.leaf.replica in replicas])
        held |= held_by(self._single_runs.of(template.object_id), lambda leaf: leaf.replica in replicas)
        free = [replica for replica in replicas if replica not in held]
        found = anchored(self.local.view, ObjectId(template.object_id))
        if found is not None and len(proofs) + len(free) > found.envelope.replicas and may_stay_above(found):
            held = held_by(proofs)
            free = free[: max(0, found.envelope.replicas - len(held))] if held else free
        return tuple(replica for replica in replicas if replica not in free)

    def _answers(self, leaf: Leaf) -> bool:
        return self._is_heard(leaf) and self._counts(leaf)

    def _counts(self, leaf: Leaf) -> bool:
        """True unless the cluster requires endorsements, and the claim lacks this member's or the owner has excluded its node."""
        view = self.local.view
        if not needs_endorsements(view):
            return True
        return leaf in self._holders[PeerId(leaf.peer)].signatures and is_listed(view, leaf.peer, leaf.object_id)

    def _is_heard(self, leaf: Leaf) -> bool:
        """True if the holder of ``leaf`` is a member, and was heard of late."""
        since_s = self.local.now() - self.local.settings.holder_silent_s
        return leaf.peer in self.local.view.nodes().members and self._holders[PeerId(leaf.peer)].heard_s > since_s
