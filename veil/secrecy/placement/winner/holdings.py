"""Tracks what this node holds: from a reservation to a binding that its agent runs, and to its end.

A reservation becomes a binding by the log alone: when this node's own view shows the append with its leaf. A Bound message
only brings the proof sooner; without it the node finds its leaf in the LeafBatch of each new append of the shard, so that a
coordinator that dies after its append takes nothing with it. A reservation that ends is let go for good: a proof that comes
later is refused, because others have counted on its end.

With a state channel the signatures of two coordinators bind it as well, unless this node has told another node meanwhile that it
does not hold the replica. The append comes later and takes their place.

What is bound runs for as long as no other node can run it too (:mod:`veil.secrecy.placement.winner.fencing`). After a restart of
this node what still runs goes on, and nothing is started before a coordinator has spoken. While the committee guards a replica
(:mod:`veil.secrecy.placement.winner.announcements`), one coordinator's order does not end it
(:mod:`veil.secrecy.placement.winner.dismissals`).
"""

import logging
from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager
from dataclasses import dataclass, field, replace

from veil.base.types import Digest, ObjectId, PeerId, ReplicaKey, Shard
from veil.errors import WireInvalid
from veil.model.store.journal import Binding
from veil.model.wire.codec import decode, encode
from veil.model.wire.merkle import leaf_hash, proof_of, root_of
from veil.model.wire.needs import HostPort
from veil.model.wire.objects import Resources, SealedPart
from veil.model.wire.peers.status import HeldRecords, StatusRecord
from veil.model.wire.placement.endorsements import EndorsedLeaves
from veil.model.wire.placement.holdings import ShardEnd
from veil.model.wire.placement.home import HomeKeyRequest
from veil.model.wire.placement.renewals import RENEWALS_MAX
from veil.model.wire.placement.rounds import AnyBound, Bound, ContentKeyShare, Countersigned, Decline, LeafBatch, Open, RenewReply
from veil.secrecy.placement import reasons
from veil.secrecy.placement.effects import Effects, FetchContent, Send
from veil.secrecy.placement.gate.claims import is_proven
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.bindings import is_bound
from veil.secrecy.placement.log.leaves import key_of, leaf_is_appended, leaf_of
from veil.secrecy.placement.log.tails import LogTails
from veil.secrecy.placement.ports import BindingTable, CapacityPort
from veil.secrecy.placement.rules.eligibility import (
    find_workload,
    find_workload_in_epoch,
    guarding_homes,
    keeps_finished,
    runs_once,
)
from veil.secrecy.placement.rules.groups import is_trial
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.settings import ANSWER_MAX_S
from veil.secrecy.placement.winner.announcements import Announcements
from veil.secrecy.placement.winner.dismissals import Dismissals
from veil.secrecy.placement.winner.endorsements import add_signature, claim_of
from veil.secrecy.placement.winner.fencing import START_LEASES, ChainFreshness, Permit, Tenure, has_once, is_fenced
from veil.secrecy.placement.winner.opening import may_give, open_as_home, open_with
from veil.secrecy.placement.winner.renewals import RenewalSchedule, bound_of

log = logging.getLogger(__name__)

FENCE_LOOK_S = 1.0
"""How long to wait between two looks for replicas to end, while the chain says nothing new."""

SEARCHED_AFTER_RESTART = 32
"""How many appends of a shard are searched for a reservation's leaf after a restart."""


@dataclass(slots=True)
class _Progress:
    """Holds what is known of one binding beside its journal entry."""

    searched: int
    """The sequence number of the last append that was searched for the binding's leaf."""
    proof: AnyBound | None = None
    """The last proof that arrived while the replica was only reserved, or was bound by signatures and not appended yet."""
    signed: Countersigned | None = None
    """The signatures that bound it before it was appended. They count again if a reorg removes the append."""
    denied: bool = False
    """True if this node has told any node that it does not hold what it has reserved, or has forgotten whether it did.

    Then only the log binds it.
    """
    content: Digest | None = None
    sealed: SealedPart | None = None
    shares: dict[int, bytes] = field(default_factory=dict)
    preview: bytes = field(default=b"", repr=False)
    """The sealed template, if this node can open it as a home node. It counts for no step of the binding."""
    seen_s: float = 0.0
    """When the log was last seen to have the leaf (monotonic)."""
    sole_s: float | None = None
    """When this node last knew that it is the only holder (monotonic): at its append, or by a coordinator's confirmation."""
    held: bool = False
    """True if another node may still hold it when it is appended, so that it starts only on a coordinator's confirmation."""
    hindrance: str = ""
    """Why no other node has taken it over yet, as a coordinator last reported."""
    keyless_since_s: float | None = None
    """Since when only the endorsements, or the key of a confidential template, are missing."""
    ask_home_s: float = 0.0
    """When the home nodes are next asked for the template's key, where they give it."""
    tenure: Tenure | None = None
    """How long this node may run it; None until it is bound."""
    is_retired: bool = False
    """True if it ends because its workload wants fewer replicas now, as a suspended Job does."""


class Holdings:
    """Holds this node's bindings. ``changed`` is called whenever :meth:`bindings` gives something else."""

    def __init__(
        self,
        local: Local,
        table: BindingTable,
        capacity: CapacityPort,
        renewals: RenewalSchedule,
        changed: Callable[[], None] = lambda: None,
    ) -> None:
        self.local = local
        self.changed = changed
        self._table = table
        self._capacity = capacity
        self._renewals = renewals
        self.announcements = Announcements(local)
        self._dismissals = Dismissals(local)
        self._tails = LogTails(local.view, local.ranking.counts)
        settings = local.settings
        self._freshness = ChainFreshness(local.now(), gap_s=settings.lease_s, settle_s=2 * settings.renew_s)
        self._fence_due_s = 0.0
        self._ask_homes_s = 0.0
        self.at_once: frozenset[ReplicaKey] = frozenset()
        """The replicas that are to end without a grace period."""
        self._held = {binding.key: binding for binding in table.all()}
        self._progress: dict[ReplicaKey, _Progress] = {}
        for key, binding in self._held.items():
            self._adopt(key, binding)

    def _adopt(self, key: ReplicaKey, binding: Binding) -> None:
        """Restores a binding after a restart. It takes its room again, even if the machine has become smaller.

        A reservation that ends without an append gives it back when this node looks at it (:meth:`look_again`).
        """
        workload = find_workload(self.local.view, key.object_id)
        overhead_bytes = self.local.traits.overhead_bytes(workload.envelope.selected_labels if workload is not None else {})
        self._capacity.restore(key, decode(binding.resources, Resources).total(overhead_bytes=overhead_bytes))
        last = self._tails.advance(shard_of(key.object_id)).sequence
        now = self.local.now()
        self._progress[key] = _Progress(max(0, last - SEARCHED_AFTER_RESTART), seen_s=now, held=True, denied=True)
        if binding.state != "reserved":
            self._renewals.begun.add(key)
        self._progress[key].is_retired = (
            binding.state == "superseded" and workload is not None and workload.envelope.steering.paused
        )
        if binding.state == "bound":
            new_appends = self._tails.new_appends(shard_of(key.object_id))
            not_before_s = now + START_LEASES * self.local.settings.lease_s
            self._progress[key].tenure = Tenure(is_fenced(binding.template), new_appends, alone_s=now, not_before_s=not_before_s)

    # what is held

    def bindings(self) -> list[Binding]:
        """Returns all bindings: reserved, bound (run them) and superseded (stop them, then :meth:`release`)."""
        return list(self._held.values())

    def with_previews(self) -> list[Binding]:
        """Returns :meth:`bindings` for the agent, which prepares a reserved replica as soon as it has the template."""
        return [
            replace(binding, template=binding.template or self._progress[key].preview) if binding.state == "reserved" else binding
            for key, binding in self._held.items()
        ]

    def get(self, key: ReplicaKey) -> Binding | None:
        return self._held.get(key)

    @property
    def waits_for_chain(self) -> bool:
        """True if a proof has come that this node's view does not confirm yet."""
        return any(not binding.bound and self._progress[key].proof is not None for key, binding in self._held.items())

    def holds(self, key: ReplicaKey) -> bool:
        """True if the replica is bound here, or its leaf is appended."""
        binding = self._held.get(key)
        return binding is not None and bool(binding.bound)

    def ports_besides(self, key: ReplicaKey) -> frozenset[HostPort]:
        """Returns the ports of this machine that other replicas publish, or are about to.

        An earlier template's replica lets go of them for this one, and a replica that has ended or is ending does so anyway.
        """
        held = [
            binding
            for other, binding in self._held.items()
            if other != key and (other.object_id != key.object_id or other.generation == key.generation)
        ]
        active = [binding for binding in held if binding.state != "superseded" and not self._renewals.has_finished(binding.key)]
        return frozenset(port for binding in active for port in decode(binding.resources, Resources).needs.ports)

    def permit(self, key: ReplicaKey) -> Permit:
        """Returns what may be done here with a replica that is bound."""
        progress = self._progress.get(key)
        return progress.tenure.permit if progress is not None and progress.tenure is not None else "end"

    def together(self) -> AbstractContextManager[None]:
        """Returns a block at whose end all changed bindings are durable. Nothing may leave the node before that."""
        return self._table.together()

    def add_reservation(self, binding: Binding, *, held: bool = False) -> None:
        """Stores a new reservation; one of an earlier round is replaced.

        ``held`` is True if another node still runs the replica.
        """
        key = binding.key
        self._put(key, binding)
        self._progress[key] = _Progress(self._tails.advance(shard_of(key.object_id)).sequence, held=held)

    def accepted_in(self, opened: Open) -> set[int]:
        """Returns the replicas that this node has reserved or holds by that round."""
        held = (binding for replica in opened.replicas if (binding := self._held.get(opened.key_of(replica))) is not None)
        return {binding.replica for binding in held if leaf_of(binding.leaf).round == opened.round}

    def reservation(self, key: ReplicaKey) -> Binding | None:
        """Returns the replica's reservation, unless that has ended or is bound."""
        binding = self._held.get(key)
        return binding if binding is not None and not binding.bound and self.local.wall_s() < binding.expires_s else None

    def prolong(self, key: ReplicaKey, expires_s: int) -> None:
        """Moves the end of a reservation to a later time. Its room then stays promised until the reservation is dropped."""
        if expires_s > self._held[key].expires_s:
            self._put(key, replace(self._held[key], expires_s=expires_s))
            self._capacity.confirm(key)

    def release(self, key: ReplicaKey) -> Effects:
        """Forgets a replica that no longer runs here, and reports its end until that is acknowledged."""
        binding = self._held.get(key)
        if binding is None:
            return []
        effects = self._renewals.end(binding) if binding.bound else []
        self._drop(key)
        return effects

    def note_stopped(self, key: ReplicaKey) -> Effects:
        """Releases a replica that the agent has removed.

        One that is only reserved had not begun: it stays promised.
        """
        binding = self._held.get(key)
        return [] if binding is None or binding.state == "reserved" else self.release(key)

    def unfinished(self) -> list[Binding]:
        """Returns the bindings of the replicas that run here, or are to."""
        return [
            binding
            for binding in self.bindings()
            if binding.state != "superseded" and not self._renewals.has_finished(binding.key)
        ]

    def note_finished(self, key: ReplicaKey) -> None:
        """Frees the room of a replica that has succeeded or failed for good. Its binding stays, so that its logs can be read."""
        if self.holds(key):
            self._capacity.release(key)
            proof = self._held[key].bound
            status = self._renewals.status_of(key)
            if proof and status is not None and status.phase == "Succeeded" and runs_once(self.local.view, key.object_id):
                self.announcements.note_success(bound_of(proof).leaf)

    def give_up(self, reason: str = reasons.NOT_MEMBER, which: Callable[[ObjectId], bool] = lambda object_id: True) -> Effects:
        """Ends the replicas of the workloads that ``which`` selects; by default all, as when this node leaves the cluster."""
        active = [key for key, binding in self._held.items() if binding.state != "superseded" and which(key.object_id)]
        return [effect for key in active for effect in self._end(key, reason)]

    def is_ending(self, key: ReplicaKey, *, at_once: bool) -> bool:
        """True if an eviction would change nothing."""
        binding = self._held.get(key)
        return binding is None or (binding.state == "superseded" and (key in self.at_once or not at_once))

    def evict(self, key: ReplicaKey, *, at_once: bool) -> Effects:
        """Ends a replica that the operator wants gone from here; also one that ends already, which ``at_once`` cuts short."""
        if at_once:
            self.at_once |= {key}
        effects = self._end(key, reasons.EVICTED)
        self.changed()
        return effects

    # messages

    def on_bound(self, sender: PeerId, bound: AnyBound) -> Effects:
        """Takes the proof of a binding once this node's view confirms it; refuses it when the reservation is over."""
        key = key_of(bound.leaf)
        binding = self._held.get(key)
        if bound.leaf.peer != self.local.peer:
            return []
        if binding is None or binding.leaf != encode(bound.leaf) or binding.state == "superseded":
            return [self._decline_as_released(sender, bound)]
        if is_trial(self.local.view, key.object_id) and not binding.bound:
            self._drop(key)
            return [self._decline_as_released(sender, bound)]
        if not self._lacks_append(binding) or (binding.bound and isinstance(bound, Countersigned)):
            return self._renewals.renew(binding)
        if isinstance(bound, Countersigned) and self._progress[key].denied:
            self._drop(key)
            return [self._decline_as_released(sender, bound)]
        self._progress[key].proof = bound
        return self._advance(key)

    def _decline_as_released(self, coordinator: PeerId, bound: AnyBound) -> Send:
        replicas = (bound.leaf.replica,)
        return self.local.send(coordinator, Decline(round=bound.leaf.round, replicas=replicas, reason=reasons.RELEASED))

    def on_content(self, digest: Digest, content: bytes | None) -> Effects:
        """Takes the leaves of an append, or the template that is to be run."""
        if content is None:
            return []
        effects: Effects = []
        for key in list(self._held):
            if self._progress[key].content == digest:
                self._on_template(key, content)
            elif self._lacks_append(self._held[key]) and self._is_batch(key, digest):
                self._on_batch(key, digest, content)
            else:
                continue
            effects += self._advance(key)
        return effects

    def on_key_share(self, sender: PeerId, share: ContentKeyShare) -> Effects:
        """Takes a share of the key of a confidential template, for all replicas of the round."""
        effects: Effects = []
        if share.piece != "template":
            return effects
        for key, binding in list(self._held.items()):
            if binding.template or leaf_of(binding.leaf).round != share.round:
                continue
            if not may_give(self.local, sender, share, key.object_id):
                continue
            if self._progress[key].content is None:
                effects += self._fetch_template(key, binding)
            if self._progress[key].content == share.part:
                self._progress[key].shares[share.member] = share.share
                self._open_template(key)
                effects += self._advance(key)
        return effects

    def on_endorsed(self, sender: PeerId, endorsed: EndorsedLeaves) -> Effects:
        """Takes a committee member's signatures. A replica starts once enough of them are in the journal."""
        effects: Effects = []
        for leaf, signature in endorsed.leaves:
            binding = self._held.get(key := key_of(leaf))
            if binding is None or not binding.bound:
                continue
            if (endorsements := add_signature(self.local, binding, sender, signature)) != binding.endorsements:
                self._put(key, replace(binding, endorsements=endorsements))
                if not self._is_proven(binding) and self._is_proven(self._held[key]):
                    effects += [*self.renew_now(key), *self._advance(key)]
        return effects

    def _is_proven(self, binding: Binding) -> bool:
        return is_proven(self.local, claim_of(binding))

    def on_renew_reply(self, key: ReplicaKey, peer: PeerId, reply: RenewReply) -> Effects:
        binding = self._held.get(key)
        if binding is None or not self._renewals.is_coordinator(binding, peer):
            return []
        if not reply.keep:
            return self._end(key, reply.reason) if self._is_to_stop(binding, peer, reply.reason) else []
        if reply.reason:
            self._progress[key].hindrance = reply.reason
        if reply.informed:
            self._progress[key].sole_s = self.local.now()
        if (tenure := self._progress[key].tenure) is not None:
            self._extend_tenure(key, tenure, informed=reply.informed, by_another=peer != self.local.peer)
        return self._advance(key) if binding.state != "bound" else []

    def _is_to_stop(self, binding: Binding, peer: PeerId, reason: str) -> bool:
        workload = find_workload(self.local.view, binding.object_id)
        if (
            workload
            and workload.generation == binding.generation
            and workload.envelope.steering.ended
            and has_once(binding.template)
        ):
            return False  # its logs stay until its deletion, although a coordinator retires finished work whose node was away
        kept_s = self._progress[binding.key].sole_s
        if self._renewals.has_finished(binding.key):
            # a coordinator that reads the end of the work before it hears this replica's would remove the logs
            return not (reason == reasons.RETIRED and keeps_finished(self.local.view, binding.key))
        if kept_s is None or not self._is_guarded(binding):
            is_founded = self._dismissals.is_founded_unguarded(binding.key, peer)
        else:
            is_founded = self._dismissals.is_founded(binding.key, peer, reason, kept_s=kept_s)
        if is_founded:
            return True
        log.warning("a replica runs on: %s says %s, which this node cannot confirm", peer.hex()[:16], reason)
        return False

    def _is_guarded(self, binding: Binding) -> bool:
        """True if no other node can have the replica's keys.

        A coordinator must have let it run a lease after the committee began to guard it: earlier reservations are over by then.
        """
        sole_s = self._progress[binding.key].sole_s
        since_s = self.announcements.guarded_since_s(binding.key)
        is_settled = sole_s is not None and sole_s >= since_s + self.local.settings.lease_s
        return (
            is_settled and self._is_kept(binding) and is_bound(self.local, bound_of(binding.bound)) and self._is_proven(binding)
        )

    def _is_kept(self, binding: Binding) -> bool:
        """True if this node holds the replica and wants no other node to take it."""
        return bool(binding.bound) and binding.state != "superseded" and binding.key not in self._renewals.moving

    def _extend_tenure(self, key: ReplicaKey, tenure: Tenure, *, informed: bool, by_another: bool) -> None:
        """Extends a tenure after a coordinator lets the replica run. ``informed``: it knows that no other node holds it."""
        now = self.local.now()
        lease_s = self.local.settings.lease_s
        before = tenure.permit
        new_appends = self._tails.new_appends(shard_of(key.object_id))
        if informed:
            tenure.confirm(new_appends, now - ANSWER_MAX_S, lease_s)
        elif by_another and not tenure.is_confirmed:
            tenure.allow(new_appends, now, self._freshness.read_s, lease_s)
        if tenure.permit != before:
            self.changed()

    def hindrance(self, key: ReplicaKey) -> str:
        """Returns why a replica that is to move has not moved: a condition's reason, or empty."""
        return self._progress[key].hindrance if key in self._progress else ""

    def renew_now(self, key: ReplicaKey) -> Effects:
        binding = self._held.get(key)
        return self._renewals.renew(binding) if binding and binding.bound else []

    def look_again(self, *, view_changed: bool = True) -> Effects:
        """Advances the bindings after the view or the clock has moved; the clock alone does nothing to what is bound."""
        if view_changed:
            self.announcements.view_changed()
        due = [key for key, binding in self._held.items() if view_changed or binding.state != "bound"]
        effects = [effect for key in due for effect in self._advance(key)]
        self._fence(view_changed=view_changed)
        if view_changed:
            self._dismissals.follow(set(self._held))
        effects += self._end_single_runs() + self._ask_new_homes()
        moving = [binding for key in sorted(self._renewals.moving) if (binding := self.get(key)) and binding.state == "bound"]
        effects += self.announcements.due(filter(self._is_kept, self._held.values()), moving)
        return effects + self._renewals.due(self._held.values())

    def _ask_new_homes(self) -> Effects:
        """Asks for the endorsement of running replicas whose signers are no home nodes now. A request for a key earns one."""
        now = self.local.now()
        if now < self._ask_homes_s:
            return []
        self._ask_homes_s = now + self.local.settings.renew_s
        running = (binding for binding in self._held.values() if binding.state == "bound")
        at_home = (binding for binding in running if self.announcements.is_guarded_at_home(binding.key))
        return [effect for binding in at_home if not self._is_proven(binding) for effect in self._request_key(binding, None)]

    def _end_single_runs(self) -> Effects:
        """Ends the moving replicas that run at most once and are waiting.

        They cannot be handed over, so running ones may finish.
        """
        moving = [key for key in self._renewals.moving if key in self._held and self._held[key].state == "bound"]
        statuses = {key: self._renewals.status_of(key) for key in moving if runs_once(self.local.view, key.object_id)}
        idle = [key for key, status in statuses.items() if status is not None and status.waits]
        return [effect for key in sorted(idle) for effect in self._end(key, reasons.EVICTED)]

    def _fence(self, *, view_changed: bool) -> None:
        """Ends what another node may run by now, and lets go on what no other node can have taken over."""
        now = self.local.now()
        settings = self.local.settings
        if not view_changed and now < self._fence_due_s:
            return
        self._fence_due_s = now + FENCE_LOOK_S
        shards = {key: shard_of(key.object_id) for key, binding in self._held.items() if binding.state == "bound"}
        if (is_live := self.local.chain_is_live()) or view_changed:
            self._freshness.update(self.local.view.finality("latest"), now, is_live=is_live)
            for shard in set(shards.values()):
                self._tails.advance(shard)
        for key, shard in shards.items():
            tenure = self._progress[key].tenure
            assert tenure is not None, "a bound replica has a tenure"
            before = tenure.permit
            if now >= tenure.alone_s and self._is_guarded(self._held[key]):
                tenure.confirm(
                    self._tails.new_appends(shard), self.announcements.guarded_until_s(key) - settings.lease_s, settings.lease_s
                )
            tenure.update(self._tails.new_appends(shard), now, self._freshness.read_s, settings.lease_s)
            if tenure.permit != before:
                log.warning("stopping a replica: another node may run it by now, and no coordinator answers")
                self.changed()

    def coordinated_by(self, asker: PeerId, ends: Iterable[ShardEnd]) -> list[ShardEnd]:
        """Returns those of ``ends`` whose shards ``asker`` may coordinate now."""
        term = self.local.ranking.term()
        return [end for end in ends if asker in self.local.ranking.coordinators(Shard(end.shard), term)]

    def answer_roll_call(self, asker: PeerId, ends: Iterable[ShardEnd]) -> HeldRecords:
        """Returns what this node holds in the shards that ``asker`` coordinates. It omits shards that it is not sure of yet."""
        covered = list[ShardEnd]()
        records: list[StatusRecord] = []
        for end in self.coordinated_by(asker, ends):
            shard = Shard(end.shard)
            if self._tails.advance(shard).sequence < end.sequence:
                continue
            held = {key: binding for key, binding in self._held.items() if shard_of(key.object_id) == shard}
            if any(not binding.bound and self._is_searched_for(key, shard) for key, binding in held.items()):
                continue
            if any(binding.bound and binding.state == "reserved" and not self._is_proven(binding) for binding in held.values()):
                continue
            shard_records = [self._renewals.record_for(asker, binding) for binding in held.values() if binding.bound]
            if len(records) + len(shard_records) <= RENEWALS_MAX:
                covered.append(end)
                records += shard_records
                for key, binding in held.items():
                    if not binding.bound:
                        self._progress[key].denied = True
        return HeldRecords(shards=tuple(covered), records=tuple(records))

    def _is_searched_for(self, key: ReplicaKey, shard: Shard) -> bool:
        """True if an append that this node has seen may have the leaf of a reservation."""
        return self._progress[key].searched < self._tails.advance(shard).sequence and not is_trial(self.local.view, key.object_id)

    # the steps of a binding

    def _advance(self, key: ReplicaKey) -> Effects:
        binding = self._held.get(key)
        if binding is None or binding.state == "superseded":
            return []
        if not binding.bound:
            return self._look_for_leaf(key, binding)
        return [*self._follow_append(key, binding), *self._advance_with_leaf(key, self._held[key])]

    def _look_for_leaf(self, key: ReplicaKey, binding: Binding) -> Effects:
        if self.local.wall_s() >= binding.expires_s:
            log.info("a reservation ended without an append")
            self._drop(key)
            return []
        if is_trial(self.local.view, key.object_id):
            return []
        progress = self._progress[key]
        is_countersigned = isinstance(progress.proof, Countersigned)
        if progress.proof is not None and is_bound(self.local, progress.proof, final=is_countersigned):
            with_proof = replace(binding, bound=encode(progress.proof))
            self._put(key, with_proof)
            self._capacity.confirm(key)
            progress.seen_s = self.local.now()
            may_have_rival = progress.held or (self.local.standby.log_may_lack() and not is_countersigned)
            progress.sole_s = None if may_have_rival else progress.seen_s
            return [*self._renewals.renew(with_proof), *self._advance_with_leaf(key, with_proof)]
        return self._search_log(key) + self._fetch_template(key, binding)

    def _search_log(self, key: ReplicaKey) -> Effects:
        """Fetches the leaves of appends that may have the replica's."""
        tail = self._tails.advance(shard_of(key.object_id))
        holders = self.local.ranking.coordinators(shard_of(key.object_id), self.local.ranking.term())
        return [FetchContent(row.data, holders) for row in tail.after(self._progress[key].searched)]

    @staticmethod
    def _lacks_append(binding: Binding) -> bool:
        return not binding.bound or isinstance(bound_of(binding.bound), Countersigned)

    def _follow_append(self, key: ReplicaKey, binding: Binding) -> Effects:
        """Replaces a binding's signatures by the proof of its append, and goes back to them if a reorg removes the append.

        It does so only once the replica runs, which would otherwise have to wait until the append is final.
        """
        progress = self._progress[key]
        bound = bound_of(binding.bound)
        if isinstance(bound, Bound):
            if progress.signed is not None and not leaf_is_appended(self.local, bound):
                self._put(key, replace(binding, bound=encode(progress.signed)))
            return []
        if binding.state != "bound" and self.local.standby.log_may_lack():
            return []
        if isinstance(progress.proof, Bound) and leaf_is_appended(self.local, progress.proof):
            progress.signed = bound
            self._put(key, replace(binding, bound=encode(progress.proof)))
            return []
        return self._search_log(key)

    def _advance_with_leaf(self, key: ReplicaKey, binding: Binding) -> Effects:
        """Watches that a leaf goes on counting, and runs its replica once that is sure enough and its template is here."""
        progress = self._progress[key]
        bound = bound_of(binding.bound)
        if is_bound(self.local, bound):
            progress.seen_s = self.local.now()
        lost = binding.state == "reserved" and self.local.now() - progress.seen_s > self.local.settings.lease_s
        if lost or (isinstance(bound, Bound) and self._is_replaced(bound)):
            return self._end(key, reasons.SUPERSEDED)
        if binding.state == "bound":
            return []
        if not is_bound(self.local, bound, final=True):
            return self._fetch_template(key, binding)
        if binding.template and self._is_proven(binding):
            if not self._is_sole(progress):
                return []
            new_appends = self._tails.new_appends(shard_of(key.object_id))
            progress.tenure = Tenure(is_fenced(binding.template), new_appends, alone_s=self.local.now(), is_confirmed=True)
            self._put(key, replace(binding, state="bound"))
            log.info("round %s bound", bound.leaf.round.hex()[:8])
            self._renewals.note_bound(key)
            return self.renew_now(key)
        return self._await_key(key, binding)

    def _is_replaced(self, bound: Bound) -> bool:
        """True if the log has another append under the proof's sequence number."""
        row = self.local.view.log_at(bound.shard, bound.sequence)
        return row is not None and row.root != bound.root

    def _is_sole(self, progress: _Progress) -> bool:
        """True if this node was known to be the only holder within the last lease. After that it may have been replaced."""
        return progress.sole_s is not None and self.local.now() - progress.sole_s < self.local.settings.lease_s

    def _await_key(self, key: ReplicaKey, binding: Binding) -> Effects:
        """Gives the replica back if the template's key or the endorsements do not come within a lease."""
        progress = self._progress[key]
        now = self.local.now()
        if progress.sealed is not None or binding.template:
            progress.keyless_since_s = now if progress.keyless_since_s is None else progress.keyless_since_s
            if now - progress.keyless_since_s > self.local.settings.lease_s:
                return self._end(key, reasons.KEY_UNAVAILABLE)
        return self._fetch_template(key, binding) + self._ask_homes(key, binding)

    def _ask_homes(self, key: ReplicaKey, binding: Binding) -> Effects:
        """Asks for a sealed template's key where home nodes give it. The committee is asked by the coordinator."""
        progress = self._progress[key]
        if binding.template or progress.sealed is None or self.local.now() < progress.ask_home_s:
            return []
        progress.ask_home_s = self.local.now() + self.local.settings.bound_retry_s
        return self._request_key(binding, bound_of(binding.bound))

    def _request_key(self, binding: Binding, bound: AnyBound | None) -> Effects:
        request = HomeKeyRequest(
            round=leaf_of(binding.leaf).round,
            object_id=binding.object_id,
            generation=binding.generation,
            replicas=(binding.replica,),
            coordinator=self.local.peer,
            bound=bound,
        )
        return [self.local.send(home, request) for home in guarding_homes(self.local.view, binding.object_id)]

    def _end(self, key: ReplicaKey, reason: str) -> Effects:
        binding = self._held[key]
        log.info("a binding ends: %s", reason)
        self._progress[key].is_retired |= reason in (reasons.RETIRED, reasons.SCALED_DOWN)
        if binding.state == "reserved":
            return self.release(key)
        if binding.state == "bound":
            self._put(key, replace(binding, state="superseded"))
        return []

    def _put(self, key: ReplicaKey, binding: Binding) -> None:
        self._table.put(binding)
        self._held[key] = binding
        self.changed()

    def _drop(self, key: ReplicaKey) -> None:
        self._table.remove(*key)
        binding = self._held[key]
        may_run_again = self._progress[key].is_retired or key not in self._renewals.begun
        if binding.bound and may_run_again and runs_once(self.local.view, binding.object_id):
            self.announcements.free(bound_of(binding.bound).leaf)
        self._capacity.release(key)
        self._renewals.forget(key)
        self.at_once -= {key}
        del self._held[key], self._progress[key]
        self.changed()

    # contents

    def _is_batch(self, key: ReplicaKey, digest: Digest) -> bool:
        """True if the content is the leaves of an append that may have the replica's."""
        return FetchContent(digest) in self._search_log(key)

    def _on_batch(self, key: ReplicaKey, digest: Digest, content: bytes) -> None:
        """Makes the proof out of an append's leaves, if ours is among them."""
        try:
            batch = decode(content, LeafBatch)
        except WireInvalid:
            return
        row = self.local.view.log_at(batch.shard, batch.sequence)
        leaf = leaf_of(self._held[key].leaf)
        hashes = [Digest(item) for item in batch.leaves]
        if row is None or row.data != digest or batch.shard != shard_of(key.object_id) or row.root != root_of(hashes):
            return
        progress = self._progress[key]
        if batch.sequence == progress.searched + 1:
            progress.searched = batch.sequence
        if (own_hash := leaf_hash(leaf)) in hashes:
            proof = proof_of(hashes, hashes.index(own_hash))
            progress.proof = Bound(leaf=leaf, shard=batch.shard, sequence=batch.sequence, root=row.root, proof=proof)

    def _fetch_template(self, key: ReplicaKey, binding: Binding) -> Effects:
        """Asks for what is to be run: a public body, or the sealed template (whose key comes after the append)."""
        progress = self._progress[key]
        if binding.template or progress.sealed is not None:
            return []
        workload = find_workload_in_epoch(self.local.view, key.object_id, leaf_of(binding.leaf).epoch)
        if workload is None or workload.generation != key.generation or workload.envelope.trial:
            return []
        progress.content = Digest(workload.envelope.template or workload.envelope.body)
        return [FetchContent(progress.content, workload=key.object_id)] if progress.content else []

    def _on_template(self, key: ReplicaKey, content: bytes) -> None:
        workload = find_workload(self.local.view, key.object_id)
        progress = self._progress[key]
        if workload is None or workload.generation != key.generation or self._held[key].template:
            return
        if not workload.envelope.template:
            self._put(key, replace(self._held[key], template=content))
            return
        try:
            progress.sealed = decode(content, SealedPart)
        except WireInvalid:
            log.warning("a sealed template is malformed")
            return
        if not progress.preview:
            progress.preview = open_as_home(self.local, progress.sealed, ObjectId(key.object_id))
            self.changed()
        self._open_template(key)

    def _open_template(self, key: ReplicaKey) -> None:
        progress = self._progress[key]
        unsealed = open_with(progress.sealed, progress.shares, "template", ObjectId(key.object_id))
        if unsealed is not None and not self._held[key].template:
            self._put(key, replace(self._held[key], template=unsealed[0]))
            progress.shares.clear()
            progress.preview = b""
