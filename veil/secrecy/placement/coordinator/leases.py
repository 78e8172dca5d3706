"""Tracks which node holds which replica, as this node hears it: the lease table of coordinators, stand-ins and home nodes.

A lease lives by renewals. Every renewal carries its proof, so that a node with empty state learns everything from the first
renewals that it hears. Of two holders of one replica the later append wins; the earlier one is told to stop when it next renews.

A replica that moves away from a node that is drained is handed over: its holder is told to stop once the later winner could
start, and the winner is told that it is the only holder once the old one has said that it stopped, or its lease has expired.
"""

from collections.abc import Callable
from dataclasses import dataclass

from msgspec.structs import replace

from veil.base.bounded_dict import BoundedDict
from veil.base.types import Digest, ObjectId, PeerId, ReplicaKey, Shard
from veil.model.wire.placement.endorsements import Endorsements
from veil.model.wire.placement.rounds import AnyBound, Bound, Countersigned, Decline, InstanceStatus, Renew, RenewReply
from veil.model.wire.signed import Signed, open_signed
from veil.secrecy.placement import reasons
from veil.secrecy.placement.gate.claims import ReplicaClaim, is_endorsed, is_listed, needs_endorsements, workload_of
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.bindings import is_bound, rank_of
from veil.secrecy.placement.log.leaves import hash_of, key_of
from veil.secrecy.placement.rules.eligibility import WORKLOAD, AnchoredWorkload, find_workload, guarding_homes
from veil.secrecy.placement.rules.numbers import is_above, may_stay_above
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.settings import SILENT_LEASES, UNHEARD_LEASES

RETIRED_MAX = 16_384
"""How many retired replicas a coordinator remembers besides those that have not gone yet. A restart forgets them too."""


@dataclass(slots=True)
class Lease:
    """Describes one holder of a replica. ``heard_s`` is monotonic; until ``renewed`` it is when its leaf began to count."""

    bound: AnyBound
    heard_s: float
    renewed: bool
    status: InstanceStatus
    moving: bool = False
    """True if the holder wants to be replaced."""
    hindrance: str = ""
    """Why no other node has taken over a moving replica."""
    last_renewal: Renew | None = None
    """The holder's last renewal. Its proof was checked."""

    @property
    def peer(self) -> PeerId:
        return PeerId(self.bound.leaf.peer)

    @property
    def could_start(self) -> bool:
        """True if its winner lacks only the confirmation that no other node holds the replica."""
        waits = (reasons.WAITING_FOR_FINALITY, reasons.WAITING_FOR_KEY)
        return self.renewed and self.status.reason not in waits

    @property
    def is_settled(self) -> bool:
        """True if its leaf is appended, and its winner was heard and waits for nothing that a coordinator sends."""
        waits = (reasons.WAITING_FOR_KEY, reasons.WAITING_FOR_HOLDER)
        return self.renewed and self.status.reason not in waits and isinstance(self.bound, Bound)


class LeaseTable:
    """Holds all leases known here."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._leases: dict[ReplicaKey, Lease] = {}
        self._of_workload: dict[bytes, dict[ReplicaKey, Lease]] = {}
        self._unsettled: dict[ReplicaKey, None] = {}
        """Includes every replica that :meth:`unsettled` returns."""
        self._earlier: dict[ReplicaKey, dict[PeerId, Lease]] = {}
        """Holders of earlier appends that have not said yet that they have stopped."""
        self._retired = BoundedDict[ReplicaKey, None](RETIRED_MAX)
        """Replicas that are no longer wanted."""
        self._retiring: dict[ReplicaKey, None] = {}
        """The retired replicas that a node may still hold."""
        self.given_up: dict[ReplicaKey, Digest] = {}
        """The leaves of holders that fell silent. They may still run, and learn of their successors only from an append."""
        self._late: list[ReplicaKey] = []
        self._late_until_s = float("-inf")
        """Until this time, only the leases of the replicas in ``_late`` can expire."""
        self._signed: dict[ReplicaKey, Signed] = {}
        self._opened: dict[Signed, Renew] = {}
        """The last renewal of each lease: most renewals say the same again."""
        self.repeats = 0
        """How many renewals have only made a lease last longer."""
        self.knows_for: Callable[[Shard, PeerId], bool] = lambda shard, peer: False
        """True if this stand-in has heard every holder, and the given coordinator has just begun (:meth:`Shards.knows_for`)."""
        self.on_unheld: Callable[[ReplicaKey], None] = lambda key: None
        """Called when a lease ends, or its holder wants to be replaced."""

    def get(self, key: ReplicaKey) -> Lease | None:
        return self._leases.get(key)

    def has_holder(self, key: ReplicaKey) -> bool:
        """True if a node holds the replica, also one that wants to be replaced."""
        return self.get(key) is not None

    def needs_node(self, key: ReplicaKey) -> bool:
        """True if the replica has no holder, or if it is to move: its holder wants to be replaced."""
        lease = self.get(key)
        return lease is None or lease.moving

    def all(self) -> dict[ReplicaKey, Lease]:
        return dict(self._leases)

    def of_template(self, workload: AnchoredWorkload) -> dict[ReplicaKey, Lease]:
        """Returns the leases of the workload's present template."""
        leases = self._of_workload.get(workload.object_id, {})
        return {key: lease for key, lease in leases.items() if key.generation == workload.generation}

    def unsettled(self) -> dict[ReplicaKey, Lease]:
        """Returns the leases that are not settled."""
        self._unsettled = {key: None for key in self._unsettled if key in self._leases and not self._leases[key].is_settled}
        return {key: self._leases[key] for key in self._unsettled}

    def _set(self, key: ReplicaKey, lease: Lease) -> None:
        self._leases[key] = lease
        self._of_workload.setdefault(key.object_id, {})[key] = lease
        if not lease.is_settled:
            self._unsettled[key] = None

    # renewals

    def open_renewal(self, sender: PeerId, signed: Signed) -> Renew:
        """Returns the renewal in ``signed``, and verifies a holder's only once. Raises SignatureInvalid or WireInvalid."""
        if signed.signer == sender and (cached := self._opened.get(signed)) is not None:
            return cached
        renew = open_signed(signed, self.local.cluster, Renew, by=sender)
        lease = self._leases.get(key := key_of(renew.bound.leaf))
        if lease is not None and lease.peer == sender:
            self._forget_signed(key)
            self._signed[key] = signed
            self._opened[signed] = renew
        return renew

    def _forget_signed(self, key: ReplicaKey) -> None:
        if (signed := self._signed.pop(key, None)) is not None:
            del self._opened[signed]

    def _is_bound(self, current: Lease | None, bound: AnyBound) -> bool:
        """True if the leaf counts now. The hashes and signatures of a lease's proof are checked only once."""
        return is_bound(
            self.local,
            bound,
            sound=current is not None and current.last_renewal is not None and current.last_renewal.bound == bound,
        )

    def begin(self, bound: AnyBound) -> None:
        """Begins the lease of a leaf that this node appended, or signed with another coordinator.

        Its winner has one lease to be heard.
        """
        key = key_of(bound.leaf)
        current = self._leases.get(key)
        if current is not None and current.bound.leaf == bound.leaf:
            current.bound = self._stronger_proof(current.bound, bound)
            self._set(key, current)
        elif current is None or rank_of(current.bound) < rank_of(bound):
            waiting = InstanceStatus(phase="Pending", reason=reasons.STARTING, observed_s=self.local.wall_s())
            self._put(key, Lease(bound, self.local.now(), False, waiting))

    def _put(self, key: ReplicaKey, lease: Lease) -> None:
        """Sets the present lease. Another holder that was heard before may run on until it says that it has stopped."""
        before = self._leases.get(key)
        self._set(key, lease)
        if isinstance(lease.bound, Bound) or self.given_up.get(key) == hash_of(lease.bound.leaf):
            self.given_up.pop(key, None)
        if before is not None and before.renewed and before.peer != lease.peer:
            self._earlier.setdefault(key, {})[before.peer] = before
        self._forget_earlier(key, lease.peer)
        if lease.moving:
            self.on_unheld(key)

    def _forget_earlier(self, key: ReplicaKey, peer: PeerId) -> None:
        others = self._earlier.get(key, {})
        others.pop(peer, None)
        if not others:
            self._earlier.pop(key, None)

    def _drop(self, key: ReplicaKey) -> bool:
        """Ends a lease; True if the replica has no holder then. An earlier holder that still runs gets the lease back."""
        del self._leases[key]
        del self._of_workload[key.object_id][key]
        if not self._of_workload[key.object_id]:
            del self._of_workload[key.object_id]
        self.on_unheld(key)
        self._forget_signed(key)
        others = self._earlier.get(key)
        if not others:
            return True
        last = max(others.values(), key=lambda lease: rank_of(lease.bound))
        self._forget_earlier(key, last.peer)
        self._set(key, last)
        return False

    def counts(self, renew: Renew, endorsements: Endorsements) -> bool:
        """True unless the cluster requires endorsements, and the claim lacks them or the owner has excluded its node.

        A known lease needs none to begin or to end. A node without a key epoch cannot check the committee's.
        An excluded node's replica of an old template never begins to count: the gate would not show it to the controller.
        """
        local = self.local
        leaf = renew.bound.leaf
        current = self._leases.get(key_of(leaf))
        is_known = current is not None and current.bound.leaf == leaf
        if is_known and renew.status.reason == reasons.STOPPED:
            return True
        if not is_listed(local.view, leaf.peer, leaf.object_id):
            workload = find_workload(local.view, ObjectId(leaf.object_id))
            stays = is_known or workload is None or workload.generation <= leaf.generation
            return stays and not needs_endorsements(local.view)
        begins = current is not None and not current.renewed
        if not needs_endorsements(local.view) or (is_known and (begins or workload_of(local.view, leaf.object_id) is None)):
            return True
        is_unable = not local.recent_committees() and not guarding_homes(local.view, leaf.object_id)
        return is_unable or is_endorsed(local, ReplicaClaim(renew.bound, endorsements))

    def reply_uncounted(self, renew: Renew, *, acting: bool) -> RenewReply:
        """Returns the answer to a claim that fails :meth:`counts`.

        The claim may count later, so its node is told to stop only if the replica is unwanted or has another node.
        """
        key = key_of(renew.bound.leaf)
        if not acting or not is_bound(self.local, renew.bound):
            return RenewReply(keep=True)
        workload = find_workload(self.local.view, key.object_id)
        reason = self._unwanted_reason(key)
        if workload is not None and key.generation < workload.generation and key not in self._leases:
            reason = reasons.RETIRED
        elif self._is_outranked(self._leases.get(key), renew.bound):
            reason = reasons.SUPERSEDED
        return RenewReply(keep=not reason, reason=reason)

    def record_renewal(self, sender: PeerId, renew: Renew, *, is_proven: bool = False) -> bool:
        """Records a renewal. False if it is forged, is from an earlier holder, or has a leaf that does not count here.

        ``is_proven``: the gate has checked this very proof in the present view.
        """
        bound = renew.bound
        key = key_of(renew.bound.leaf)
        current = self._leases.get(key)
        stopped = renew.status.reason == reasons.STOPPED
        if bound.leaf.peer != sender or not (is_proven or self._is_bound(current, bound)):
            return False
        is_plain = not renew.moving and key not in self.given_up
        if is_plain and current is not None and current.last_renewal is renew and current.bound is bound:
            current.heard_s = self.local.now()
            self.repeats += 1
            return True
        same = current if current is not None and current.bound.leaf == bound.leaf else None
        strongest = self._stronger_proof(same.bound, bound) if same is not None else bound
        lease = Lease(strongest, self.local.now(), True, renew.status, renew.moving, last_renewal=renew)
        if self._is_outranked(current, bound):
            if stopped:
                self._forget_earlier(key, sender)
            elif current is not None and current.peer != sender:
                self._earlier.setdefault(key, {})[sender] = lease
            return False
        if stopped:
            return current is None or self._drop(key)
        if same is not None:
            lease.hindrance = same.hindrance
            self.repeats += same.last_renewal == renew
        self._put(key, lease)
        return True

    def _stronger_proof(self, current: AnyBound, received: AnyBound) -> AnyBound:
        """Returns the stronger of two proofs for one leaf.

        An append is stronger than signatures, unless the log has another append at its sequence.
        """
        if isinstance(current, Bound) and isinstance(received, Countersigned):
            row = self.local.view.log_at(current.shard, current.sequence)
            return current if row is None or row.root == current.root else received
        return received

    def _is_outranked(self, current: Lease | None, bound: AnyBound) -> bool:
        """True if another leaf for the replica counts instead of this one.

        A holder that was given up does not come back beside its successor.
        """
        if current is None or current.bound.leaf == bound.leaf:
            return False
        return self.given_up.get(key_of(bound.leaf)) == hash_of(bound.leaf) or rank_of(current.bound) > rank_of(bound)

    def reply(self, renew: Renew, *, acting: bool, informed: bool, heard: bool = False) -> RenewReply:
        """Returns what the holder is told. Only an acting coordinator ends a binding, and only for what it knows.

        ``informed``: it has listened long enough to know of every holder. ``heard``: :meth:`record_renewal` has just accepted the
        renewal, so its leaf counts.
        """
        key = key_of(renew.bound.leaf)
        current = self._leases.get(key)
        if current is not None and self._is_outranked(current, renew.bound):
            runs_on = renew.moving and not current.could_start
            return RenewReply(keep=runs_on, reason="" if runs_on else reasons.SUPERSEDED)
        shard = Shard(renew.bound.shard)
        holder = PeerId(renew.bound.leaf.peer)
        informed = informed or self.knows_for(shard, holder)
        if not (heard or self._is_bound(current, renew.bound)):
            return RenewReply(keep=True)
        if not acting:
            return RenewReply(keep=True, informed=informed and key not in self._earlier)
        if reason := self._unwanted_reason(key):
            return RenewReply(keep=False, reason=reason, informed=informed)
        hindrance = current.hindrance if current is not None and renew.moving else ""
        return RenewReply(keep=True, reason=hindrance, informed=informed and key not in self._earlier)

    def drop_declined(self, sender: PeerId, decline: Decline) -> list[ReplicaKey]:
        """Ends the leases that their winner has declined, and returns the replicas that have no holder then.

        A retired replica's holder also declines while the containers stop. Its lease lasts until it reports their end.
        """
        over = [
            key
            for key, lease in self._leases.items()
            if lease.peer == sender and lease.bound.leaf.round == decline.round and key.replica in decline.replicas
            if not (lease.renewed and self.is_retired(key))
        ]
        return [key for key in over if self._drop(key)]

    def unappended_proofs(self) -> list[Countersigned]:
        """Returns the proofs of holders that are bound by signatures alone."""
        return [lease.bound for lease in self.unsettled().values() if lease.renewed and isinstance(lease.bound, Countersigned)]

    # retirement

    def retire(self, key: ReplicaKey) -> None:
        """Retires a replica whose Instance object is gone, or is to go: its holder is to stop.

        This also applies to a replica that had gone before, because another coordinator's late report can bring its object back.
        """
        self._retired[key] = None
        self._retiring[key] = None
        self.given_up.pop(key, None)

    def want(self, key: ReplicaKey) -> None:
        self._retired.pop(key, None)
        self._retiring.pop(key, None)

    def is_retired(self, key: ReplicaKey) -> bool:
        """True if the replica is no longer wanted: its renewals are not shown, or its Instance object would come back."""
        return key in self._retired or key in self._retiring

    def retiring_keys(self) -> list[ReplicaKey]:
        """Returns retired replicas that have not gone yet."""
        return list(self._retiring)

    def note_gone(self, key: ReplicaKey) -> None:
        """Notes that no node holds the retired replica. Should a holder turn up yet, it is told to stop."""
        self._retiring.pop(key, None)

    def forget_retired(self, is_acting: Callable[[Shard], bool]) -> None:
        """Forgets what this node has retired in shards for which it acts no longer: another may want those replicas again."""
        for key in [key for key in (*self._retired, *self._retiring) if not is_acting(shard_of(key.object_id))]:
            self.want(key)

    def staying_replicas(self, workload: AnchoredWorkload) -> set[int]:
        """Returns the numbers of the present template's replicas that a node holds and is to keep."""
        return {key.replica for key, lease in self.of_template(workload).items() if not lease.moving and not self.is_retired(key)}

    def status_to_show(self, renew: Renew) -> InstanceStatus:
        """Returns the holder's status. A replica that is to move and cannot be placed gets a reason, so that it is replaced."""
        key = key_of(renew.bound.leaf)
        workload = find_workload(self.local.view, key.object_id) if renew.moving else None
        return (
            replace(renew.status, reason=reasons.SCALED_DOWN)
            if workload is not None and is_above(workload, key)
            else renew.status
        )

    def _unwanted_reason(self, key: ReplicaKey) -> str:
        """Returns why no node is to hold ``key``; empty when one may. Its append is in this view, so its workload once was."""
        if self.is_retired(key):
            return reasons.RETIRED
        row = self.local.view.object(WORKLOAD, key.object_id)
        if row is None or row.deleting:
            return reasons.DELETED
        workload = find_workload(self.local.view, key.object_id)
        if workload is not None and is_above(workload, key) and not may_stay_above(workload):
            return reasons.SCALED_DOWN
        return ""

    # time

    def drop_expired(self) -> list[ReplicaKey]:
        """Drops the leases that are over, and returns the replicas that have no holder then.

        A lease is over after ``lease_s`` of silence if SWIM calls its node gone, and after a longer silence otherwise.
        """
        late = self._late_keys()
        for key in late:
            for peer, lease in [(peer, lease) for peer, lease in self._earlier.get(key, {}).items() if self._is_over(lease)]:
                self._forget_earlier(key, peer)
                self.given_up[key] = hash_of(lease.bound.leaf)
        over = [key for key in late if key in self._leases and self._is_over(self._leases[key])]
        self.given_up |= {key: hash_of(self._leases[key].bound.leaf) for key in over}
        return [key for key in over if self._drop(key)]

    def forget_deleted(self) -> None:
        """Forgets the replicas of deleted workloads that have gone. A holder that turns up is told to stop in any case."""
        for table in (self._retired, self.given_up):
            for key in list(table):
                is_over = key not in self._leases and key not in self._retiring
                if is_over and self.local.view.object(WORKLOAD, key.object_id) is None:
                    del table[key]

    def _late_keys(self) -> list[ReplicaKey]:
        """Returns the replicas whose leases may be over.

        Every tick calls it, so it scans all leases only twice in ``lease_s``.
        """
        now = self.local.now()
        half_s = self.local.settings.lease_s / 2
        if now >= self._late_until_s:
            silent = {
                key for key, others in self._earlier.items() if any(now - lease.heard_s >= half_s for lease in others.values())
            }
            self._late = [key for key, lease in self._leases.items() if now - lease.heard_s >= half_s or key in silent]
            self._late_until_s = now + half_s
        return self._late

    def _all_with_earlier(self) -> list[Lease]:
        """Returns all leases, also those of earlier holders."""
        return [*self._leases.values(), *(lease for earlier in self._earlier.values() for lease in earlier.values())]

    def _is_over(self, lease: Lease) -> bool:
        patience = SILENT_LEASES if lease.renewed else UNHEARD_LEASES
        if self.local.liveness.is_gone(lease.peer):
            patience = 1
        return self.local.now() - lease.heard_s >= patience * self.local.settings.lease_s

    def holds(self, peer: PeerId) -> bool:
        """True if ``peer`` has a lease that is not over."""
        return any(lease.peer == peer and not self._is_over(lease) for lease in self._all_with_earlier())

    def unheard(self) -> list[Lease]:
        """Returns the leases of own leaves whose winner has not renewed yet, and is to be told again."""
        return [lease for lease in self._leases.values() if not lease.renewed]
