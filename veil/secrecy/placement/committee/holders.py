"""A committee member knows first hand which node holds which replica, and gives its keys to no other node meanwhile.

Holders say so themselves (:mod:`veil.secrecy.placement.winner.announcements`). A holder counts until it lets go of the replica or
falls silent. No leaf outranks another here, because any of a shard's coordinators can append one. A member that has just begun
asks all nodes, and gives no key before they have answered or had the time to. Only the holders of replicas that run at most once
are durable (:mod:`veil.secrecy.placement.committee.single_runs`).

Nodes have three times ``renew_s`` for that answer. A holder counts as silent after ``lease_s`` - ``renew_s``, so failover waits
no longer than the coordinator's lease.

The member answers a new claim with its endorsement (:mod:`veil.secrecy.placement.committee.endorser`), until the holder shows
that. Where the cluster requires endorsements, a claim that the member has no ground to endorse keeps no other node from the
replica.

A home node does all of this for the workloads that it guards (:mod:`veil.secrecy.placement.rules.home`). Outside the committee it
hears only the claims of its own namespaces.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from itertools import chain, islice, repeat

from veil.base.types import ObjectId, PeerId
from veil.model.wire.codec import encode
from veil.model.wire.placement.endorsements import LEAVES_MAX, UNENDORSED, EndorsedLeaves
from veil.model.wire.placement.holders import (
    HELD_MAX,
    EndorsedHolding,
    HolderConfirmed,
    HolderQuestion,
    Holding,
    HoldingHeard,
    digest_of,
    name_of,
)
from veil.model.wire.placement.rounds import AnyBound, Bound, Leaf, Open
from veil.secrecy.placement.committee.endorser import Endorser
from veil.secrecy.placement.committee.single_runs import SingleRuns
from veil.secrecy.placement.effects import Effects, ProbePeer
from veil.secrecy.placement.gate.claims import ReplicaClaim, is_endorsed, is_listed, is_plausible, needs_endorsements
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.bindings import is_bound
from veil.secrecy.placement.log.leaves import key_of
from veil.secrecy.placement.ports import SingleRunRecord
from veil.secrecy.placement.rules.eligibility import find_workload, guarding_homes
from veil.secrecy.placement.rules.home import knows_work_at_home, own_nodes
from veil.secrecy.placement.rules.numbers import may_stay_above

LISTEN_RENEWALS = 3
"""For how many ``renew_s`` a member that has just started waits for nodes that do not answer its probes."""

JUDGED_AGAIN_MAX = 64
"""How many claims that this member could not endorse yet are judged again per announcement, so that false ones cost little."""


@dataclass(slots=True)
class _Holder:
    """Holds what one node has announced: its claims, each under the name that :func:`name_of` gives it."""

    claims: dict[bytes, ReplicaClaim] = field(default_factory=dict)
    digest: bytes = digest_of(())
    """The digest of the names of ``claims``."""
    heard_s: float = float("-inf")
    unjudged: set[bytes] = field(default_factory=set)
    """The names of the claims that may be to replicas which run at most once, and that this member has not confirmed yet."""
    signatures: dict[Leaf, bytes] = field(default_factory=dict)
    """This member's endorsements of the claims."""
    by_leaf: dict[Leaf, ReplicaClaim] = field(default_factory=dict)
    unsigned: dict[Leaf, None] = field(default_factory=dict)
    """The claims that this member has no ground to endorse yet, in the order in which they are judged again."""
    awaited: set[Leaf] = field(default_factory=set)
    """The unsigned claims that this member has granted: their replicas wait to start."""
    lacking: list[Leaf] = field(default_factory=list)
    """The endorsed claims that lack this member's signature."""
    unsent: list[Leaf] = field(default_factory=list)
    """Those of them that have not got it since the last announcement."""
    granted: set[Leaf] = field(default_factory=set)
    """The claims of replicas that this member gave to this node last."""
    moving: set[Leaf] = field(default_factory=set)
    wants_endorsements: bool = False
    is_whole: bool = False
    """True once this node has had all that the holder meant to tell it."""


class KnownHolders:
    """Answers announcements, and says which replicas of a round have a holder."""

    def __init__(self, local: Local, record: SingleRunRecord) -> None:
        self.local = local
        self._single_runs = SingleRuns(local, record)
        self.endorser = Endorser(local)
        self._holders: dict[PeerId, _Holder] = {}
        self._of_workload: dict[bytes, dict[bytes, AnyBound]] = {}
        """The proofs of all announced claims, by workload and name."""
        self._synced: set[PeerId] = set()
        """The nodes whose complete list of claims has arrived at least once."""
        self._listen_until_s: float | None = None
        """Until when this member waits for nodes' first announcements; None while it is in no committee."""
        self._began_s = float("inf")
        """Since when this node has known its namespaces, so that their holders could tell it of their claims."""
        self._probe_s = float("-inf")
        self._sure_s = float("inf")
        """From when a holder that this member has not heard counts as silent."""

    def on_holding(self, sender: PeerId, holding: Holding) -> HoldingHeard:
        """Records an announcement. Its proofs are judged when a round asks, because this node's view may be behind."""
        is_member = self.local.peer in self.local.committee()
        if not is_member and not self._hears_as_home(holding):
            return HoldingHeard(agrees=False)
        holder = self._holders.setdefault(sender, _Holder())
        holder.heard_s = self.local.now()
        holder.wants_endorsements = isinstance(holding, EndorsedHolding)
        for name in list(holder.claims) if holding.whole else holding.dropped:
            self._drop(holder, name)
        if isinstance(holding, EndorsedHolding):
            endorsements = holding.endorsements
            moving = holding.moving
        else:
            endorsements = ()
            moving = ()
        for claim in map(ReplicaClaim, holding.added, chain(endorsements, repeat(UNENDORSED))):
            if claim.leaf.peer == sender and len(holder.claims) < HELD_MAX:
                self._add(holder, claim)
        holder.moving = {holder.claims[name].leaf for name in moving if name in holder.claims}
        if holding.whole or holding.added or holding.dropped:
            self._follow_claims(holder)
        self._review_claims(holder, [bound.leaf for bound in holding.added])
        self._single_runs.free(sender, holding.freed)
        self._record_single_runs(holder)
        self._single_runs.note_success(sender, holding.succeeded)
        agrees = holder.digest == holding.digest
        holder.is_whole |= agrees
        if agrees and is_member:
            self._synced.add(sender)
        return HoldingHeard(agrees=agrees)

    def _hears_as_home(self, holding: Holding) -> bool:
        """True if this node is a home node of all namespaces that the announcement has new claims in."""
        view = self.local.view
        homes = (view.homes(ObjectId(bound.leaf.object_id)) for bound in holding.added)
        return knows_work_at_home(view) and all(self.local.peer in peers for peers in homes)

    def _add(self, holder: _Holder, claim: ReplicaClaim) -> None:
        name = name_of(encode(claim.bound), claim.endorsements)
        holder.claims[name] = claim
        self._of_workload.setdefault(claim.leaf.object_id, {})[name] = claim.bound
        holder.unjudged.add(name)

    def _record_single_runs(self, holder: _Holder) -> None:
        for name in list(holder.unjudged):
            bound = holder.claims[name].bound
            counts = bound.leaf in holder.signatures or not needs_endorsements(self.local.view)
            if counts and self._single_runs.record(bound):
                holder.unjudged.remove(name)

    # endorsements

    def _follow_claims(self, holder: _Holder) -> None:
        """Updates all that depends on the holder's list of claims, after that has changed."""
        holder.digest = digest_of(holder.claims)
        claims = {claim.leaf: claim for claim in holder.claims.values()}
        holder.by_leaf = claims
        holder.signatures = {leaf: signature for leaf, signature in holder.signatures.items() if leaf in claims}
        holder.unsigned = {leaf: None for leaf in holder.unsigned if leaf in claims}
        holder.granted.intersection_update(claims)
        holder.awaited.intersection_update(claims)
        holder.lacking = [leaf for leaf in holder.signatures if self._lacks_signature(claims[leaf])]

    def _review_claims(self, holder: _Holder, added: Sequence[Leaf]) -> None:
        """Judges the new claims and some older ones, and has the signatures sent again that their holder lacks."""
        holder.unsent = list(holder.lacking)
        for leaf in dict.fromkeys([*added, *islice(holder.unsigned, JUDGED_AGAIN_MAX)]):
            if leaf in holder.by_leaf and leaf not in holder.signatures:
                self._judge(holder, holder.by_leaf[leaf])

    def _lacks_signature(self, claim: ReplicaClaim) -> bool:
        return self.local.peer not in dict(claim.endorsements.signatures)

    def endorse(self) -> Effects:
        """Judges the claims of winners that wait, and sends all holders the signatures that they lack."""
        effects: Effects = []
        for peer, holder in self._holders.items():
            if holder.awaited:
                for leaf in sorted(holder.awaited, key=key_of):
                    self._judge(holder, holder.by_leaf[leaf])
                self._record_single_runs(holder)
            if holder.unsent and holder.wants_endorsements:
                signed = tuple((leaf, holder.signatures[leaf]) for leaf in holder.unsent)
                holder.unsent = []
                for begin in range(0, len(signed), LEAVES_MAX):
                    effects.append(self.local.send(peer, EndorsedLeaves(leaves=signed[begin : begin + LEAVES_MAX])))
        return effects

    @property
    def waits_for_chain(self) -> bool:
        """True if a winner waits for an endorsement, and this node has not read its append yet."""
        claims = (holder.by_leaf[leaf] for holder in self._holders.values() for leaf in holder.awaited)
        return not all(is_bound(self.local, claim.bound) for claim in claims)

    def _judge(self, holder: _Holder, claim: ReplicaClaim) -> None:
        leaf = claim.leaf
        holder.unsigned.pop(leaf, None)
        holder.awaited.discard(leaf)
        if not self._has_ground(claim):
            holder.unsigned[leaf] = None
            if self.endorser.has_granted(leaf) and len(holder.awaited) < LEAVES_MAX:
                holder.awaited.add(leaf)
            return
        if self._is_winner(leaf):
            for rival in self._rivals(leaf):
                self._holders[PeerId(rival.peer)].granted.discard(rival)
            holder.granted.add(leaf)
        holder.signatures[leaf] = self.endorser.sign(leaf)
        if self._lacks_signature(claim):
            holder.lacking.append(leaf)
            holder.unsent.append(leaf)

    def _has_ground(self, claim: ReplicaClaim) -> bool:
        if not is_plausible(self.local, claim.bound):
            return False
        if self.endorser.may_adopt(claim.bound) or is_endorsed(self.local, claim):
            return True
        return (isinstance(claim.bound, Bound) or self.local.standby.log_may_lack()) and self._is_winner(claim.leaf)

    def _is_winner(self, leaf: Leaf) -> bool:
        """True if this member has just granted the replica to the leaf's node, and knows that no other node holds it."""
        is_granted = self.endorser.has_granted(leaf) and self._is_heard(leaf)
        return is_granted and not self.listens_for(leaf.object_id) and not self.is_held_by_another(leaf)

    def on_question(self, sender: PeerId, question: HolderQuestion) -> Effects:
        """Confirms a claim that this member hears, if it hears no other to the replica, or has granted this one last."""
        leaf = question.leaf
        holder = self._holders.get(PeerId(question.leaf.peer))
        if self.listens_for(leaf.object_id) or holder is None or leaf not in holder.signatures or not self._is_active(leaf):
            return []
        is_sure = self.local.now() >= self._sure_s and not any(map(self._is_active, self._rivals(leaf)))
        return [self.local.send(sender, HolderConfirmed(question=question))] if is_sure or leaf in holder.granted else []

    def _rivals(self, leaf: Leaf) -> list[Leaf]:
        """Returns the other nodes' announced leaves for the same replica."""
        others = (bound.leaf for bound in self._of_workload[leaf.object_id].values() if bound.leaf.replica == leaf.replica)
        return [other for other in others if other.generation == leaf.generation and other.peer != leaf.peer]

    # who holds what

    def has_run(self, object_id: bytes, generation: int) -> bool:
        """True if this node has recorded a holder of that template, whose replicas run at most once."""
        return any(bound.leaf.generation == generation for bound in self._single_runs.proofs_of(object_id))

    def would_forget(self, winning_leaf: Leaf) -> bool:
        """True if the replica runs at most once, and this member's journal does not name its winner yet."""
        if (holder := self._holders.get(PeerId(winning_leaf.peer))) is not None:
            self._record_single_runs(holder)
        return self._single_runs.lacks(winning_leaf)

    def _drop(self, holder: _Holder, name: bytes) -> None:
        holder.unjudged.discard(name)
        if (claim := holder.claims.pop(name, None)) is not None:
            proofs = self._of_workload[claim.leaf.object_id]
            del proofs[name]
            if not proofs:
                del self._of_workload[claim.leaf.object_id]

    def tick(self) -> Effects:
        """Begins to listen when this node joins a committee, and probes the nodes that it has not heard yet."""
        now = self.local.now()
        settings = self.local.settings
        self._single_runs.tick()
        self.endorser.tick()
        if self._began_s > now and self.local.has_read_chain():
            self._began_s = now
            self._sure_s = now + settings.lease_s
        if self.local.peer not in self.local.committee():
            self._listen_until_s = None
            self._synced = set()
            return []
        if self._listen_until_s is None:
            self._listen_until_s = now + LISTEN_RENEWALS * settings.renew_s
            self._sure_s = now + settings.lease_s
        if now < self._probe_s or not self.is_listening:
            return []
        self._probe_s = now + settings.bound_retry_s
        return [ProbePeer(peer) for peer in self._unsynced_peers()]

    @property
    def is_listening(self) -> bool:
        """True while a node that answers may hold replicas of which this member has not heard."""
        return self._listen_until_s is None or (self.local.now() < self._listen_until_s and bool(self._unsynced_peers()))

    def listens_for(self, object_id: bytes) -> bool:
        """True while this node may not have heard of a holder of the workload. A home node waits only for the owner's nodes."""
        if not guarding_homes(self.local.view, object_id):
            return self.is_listening
        if self.local.now() >= self._began_s + LISTEN_RENEWALS * self.local.settings.renew_s:
            return False
        others = own_nodes(self.local.view, ObjectId(object_id)) - {self.local.peer}
        are_heard = all(peer in self._holders and self._holders[peer].is_whole for peer in others)
        return not (are_heard and self.local.has_read_chain())

    def _unsynced_peers(self) -> list[PeerId]:
        return [row.peer for row in self.local.view.nodes() if row.is_member and row.peer not in self._synced]

    def held_before(self, opened: Open) -> tuple[int, ...]:
        """Returns the replicas of a round that need no place, because of what other rounds have placed."""
        return self._held_replicas(opened, opened.replicas, lambda leaf: leaf.round != opened.round)

    def ended_before(self, opened: Open) -> tuple[tuple[int, bool], ...]:
        """Returns the round's replicas that run at most once and whose holder is gone, each with whether it had succeeded."""
        active = {bound.leaf for bound in self._of_workload.get(opened.object_id, {}).values() if self._is_active(bound.leaf)}
        gone = (
            bound.leaf
            for bound in self._single_runs.proofs_of(opened.object_id)
            if bound.leaf not in active and not self.listens_for(opened.object_id)
        )
        in_round = (leaf for leaf in gone if leaf.generation == opened.generation and leaf.replica in opened.replicas)
        return tuple({leaf.replica: leaf in self._single_runs.succeeded for leaf in in_round}.items())

    def is_held_by_another(self, winning_leaf: Leaf) -> bool:
        """True if the replica of ``winning_leaf`` needs no place, because of what other nodes or other replicas hold."""
        return bool(
            self._held_replicas(
                winning_leaf,
                (winning_leaf.replica,),
                lambda leaf: (leaf.peer, leaf.replica) != (winning_leaf.peer, winning_leaf.replica),
            )
        )

    def _held_replicas(self, template: Open | Leaf, replicas: Sequence[int], counts: Callable[[Leaf], bool]) -> tuple[int, ...]:
        """Returns those of ``replicas`` that need no place, judged by the leaves for which ``counts`` is true.

        A replica needs none if it has a holder, or if a higher number runs in its stead. Every key request calls this, so it
        verifies the proofs of other numbers only if they could make the workload complete.
        """
        proofs = self._of_workload.get(template.object_id, {}).values()

        def held_by(bounds: Iterable[AnyBound], holds: Callable[[Leaf], bool] = self._is_active) -> set[int]:
            rivals = (bound for bound in bounds if bound.leaf.generation == template.generation and counts(bound.leaf))
            return {bound.leaf.replica for bound in rivals if holds(bound.leaf) and is_bound(self.local, bound)}

        held = held_by([bound for bound in proofs if bound.leaf.replica in replicas])
        held |= held_by(self._single_runs.proofs_of(template.object_id), lambda leaf: leaf.replica in replicas)
        free = [replica for replica in replicas if replica not in held]
        workload = find_workload(self.local.view, ObjectId(template.object_id))
        if workload is not None and len(proofs) + len(free) > workload.envelope.replicas and may_stay_above(workload):
            held = held_by(proofs)
            free = free[: max(0, workload.envelope.replicas - len(held))] if held else free
        return tuple(replica for replica in replicas if replica not in free)

    def _is_active(self, leaf: Leaf) -> bool:
        return self._is_heard(leaf) and leaf not in self._holders[PeerId(leaf.peer)].moving and self._counts(leaf)

    def _counts(self, leaf: Leaf) -> bool:
        """True unless the cluster requires endorsements, and the claim lacks them or the owner has excluded its node."""
        view = self.local.view
        if not needs_endorsements(view):
            return True
        holder = self._holders[PeerId(leaf.peer)]
        is_proven = leaf in holder.signatures or is_endorsed(self.local, holder.by_leaf[leaf])
        return is_proven and is_listed(view, leaf.peer, leaf.object_id)

    def _is_heard(self, leaf: Leaf) -> bool:
        """True if the holder of ``leaf`` is a member, and was heard of late."""
        since_s = self.local.now() - self.local.settings.holder_silent_s
        return leaf.peer in self.local.view.nodes().members and self._holders[PeerId(leaf.peer)].heard_s > since_s
