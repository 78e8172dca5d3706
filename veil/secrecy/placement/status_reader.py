"""Acts on the status records that reach a node: its coordinator hears the leases, and the gate decides what the node shows."""

from collections.abc import Callable, Iterable
from dataclasses import replace

from veil.base.types import PeerId, ReplicaKey
from veil.model.wire.peers.status import StatusAck, StatusEntry, StatusRecord
from veil.model.wire.placement.rounds import InstanceStatus, PendingReason, Renew, RenewReply
from veil.secrecy.placement.coordinator.coordinator import Coordinator
from veil.secrecy.placement.coordinator.waiting.room import RoomNews
from veil.secrecy.placement.effects import Effects, Show
from veil.secrecy.placement.gate.claims import ReplicaClaim
from veil.secrecy.placement.gate.holders import HolderGate
from veil.secrecy.placement.holder import Holder
from veil.secrecy.placement.log.leaves import key_of
from veil.secrecy.placement.ports import ReportPort
from veil.secrecy.placement.reasons import STOPPED
from veil.secrecy.placement.rules.eligibility import runs_once
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.rules.reach import has_share
from veil.secrecy.placement.status.inbox import KeptRecord, StatusInbox
from veil.secrecy.placement.trials import TrialAnswers

_ENDS = ("Succeeded", "Failed")


class StatusReader:
    """Reads status records. They are the only way in which other nodes' reports on replicas enter this node."""

    def __init__(self, coordinator: Coordinator, room: RoomNews, trials: TrialAnswers, reports: ReportPort) -> None:
        self.local = coordinator.local
        self.gate = HolderGate(self.local, reports.shown_leaves())
        self.inbox = StatusInbox(self.local)
        self.renewals_heard = 0
        self.on_waiting: Callable[[ReplicaKey, bool], None] = lambda key, is_queued: None
        self._coordinator = coordinator
        self._leases = coordinator.leases
        self._room = room
        self._trials = trials
        self._reports = reports

    def read_batch(self, sender: PeerId, entries: Iterable[StatusEntry]) -> list[StatusAck]:
        """Does what :meth:`read` does for each entry. Most name a record again, and then only move clocks."""
        self.gate.follow_changes()
        now = self.local.now()
        records = self.inbox.records_of(sender)
        acks = []
        for entry in entries:
            kept = records.get(entry) if isinstance(entry, int) else None
            if kept is not None and self._is_repeat(kept, now):
                acks.append(self._repeat(sender, kept, now))
            else:
                acks.append(self.read(sender, entry))
        return acks

    def _is_repeat(self, kept: KeptRecord, now: float) -> bool:
        """True if the record's holder stays, and the lease table and the gate still have what they made of that record."""
        holder = kept.holder
        lease = self._leases.get(holder.key) if holder is not None else None
        if holder is None or lease is None or lease.last_renewal is not kept.record.report or lease.bound is not holder.bound:
            return False
        return not lease.moving and not self._leases.is_retired(holder.key) and self.gate.admit_again(holder, now)

    def _repeat(self, sender: PeerId, kept: KeptRecord, now: float) -> StatusAck:
        renew = kept.record.report
        assert kept.holder is not None
        assert isinstance(renew, Renew)
        kept.named_s = now
        self.renewals_heard += 1
        reply = self._coordinator.on_renew(sender, renew, is_proven=True)
        self._reports.report_held(kept.holder, renew.status, kept.record.details)
        return StatusAck(is_kept=True, reply=reply)

    def read(self, sender: PeerId, entry: StatusEntry) -> StatusAck:
        """Acts on the newest record of the entry's replica. Only a record that counts is kept."""
        record, is_late = self.inbox.read(sender, entry)
        if record is None:
            return StatusAck(is_kept=False)
        report = record.report
        reply = self._hear_lease(sender, report, record) if isinstance(report, Renew) else None
        holder = None
        if not isinstance(report, Renew):
            counts = self._show_waiting(sender, report, is_queued=record.is_queued)
        elif report.status.reason == STOPPED:
            counts = self._show_stopped(sender, ReplicaClaim(report.bound, record.endorsements))
        else:
            holder = self._show_held(sender, report, record)
            counts = holder is not None
        return StatusAck(is_kept=counts and not is_late and self.inbox.keep(sender, record, holder), reply=reply)

    def admit(self, sender: PeerId, record: StatusRecord) -> Holder | None:
        """Returns ``sender`` as a holder if the gate admits its record, and its claim has not ended. That renews no lease."""
        renew = record.report
        if not isinstance(renew, Renew) or self._reports.ended_claims.has(renew.bound.leaf):
            return None
        return self.gate.admit(sender, ReplicaClaim(renew.bound, record.endorsements), is_moving=renew.moving)

    def show(self, waiting: Show) -> None:
        """Shows why a replica waits, as reported by this node's coordinator or by another."""
        self.on_waiting(waiting.key, waiting.is_queued)
        self._reports.report(*waiting.key, waiting.status)

    def review(self, *, view_changed: bool) -> Effects:
        """Withdraws the holders that the gate has dropped, and sends its questions to the committee."""
        self.inbox.sweep()
        silent, revoked = self.gate.review(view_changed=view_changed)
        for key in silent:
            self._reports.unheld(key, is_revoked=False)
        for key in revoked:
            self._reports.unheld(key, is_revoked=True)
        return self.gate.contests.tick()

    def _hear_lease(self, sender: PeerId, renew: Renew, record: StatusRecord) -> RenewReply:
        key = key_of(renew.bound.leaf)
        acting = self._coordinator.shards.is_acting(shard_of(key.object_id))
        is_proven = self.gate.has_proof_of(ReplicaClaim(renew.bound, record.endorsements))
        if not is_proven and not self._leases.counts(renew, record.endorsements):
            return self._leases.reply_uncounted(renew, acting=acting)
        before = self._leases.get(key)
        took_room = not _has_ended(before.status) if before is not None else renew.status.reason == STOPPED
        if acting and took_room and _has_ended(renew.status):
            if has_share(self._coordinator.local.view, sender):  # that node tells the others, as far as they may know
                self._coordinator.backlog.room_appeared(key.object_id)
            else:
                self._room.replica_ended()
        self.renewals_heard += 1
        return self._coordinator.on_renew(sender, renew, is_proven=is_proven)

    def _show_held(self, sender: PeerId, renew: Renew, record: StatusRecord) -> Holder | None:
        """Shows a holder's status, and returns the holder if the gate admits the sender.

        A retired replica is not shown, or its Instance object would come back.
        """
        claim = ReplicaClaim(renew.bound, record.endorsements)
        holder = self.gate.admit(sender, claim, is_moving=renew.moving)
        if holder is not None and not self._is_retired_here(holder.key):
            lease = self._leases.get(holder.key)
            if lease is not None and lease.bound.leaf == claim.leaf and lease.bound != claim.bound:
                holder = replace(holder, bound=lease.bound)  # an append of its leaf that the holder has not seen yet
            self._reports.report_held(holder, self._leases.status_to_show(renew), record.details)
        return holder

    def _show_stopped(self, sender: PeerId, claim: ReplicaClaim) -> bool:
        """Handles the end of a claim, and returns True if that leaves the replica without a holder."""
        key = key_of(claim.leaf)
        if self.gate.is_valid(sender, claim):
            self._reports.ended_claims.note_stop(claim.leaf)
        if not self.gate.release(sender, claim):
            return False
        self._reports.unheld(key, is_revoked=False)
        if not self._leases.has_holder(key) and not self._is_retired_here(key) and key not in self._coordinator.backlog:
            self._reports.on_gone(*key)
        return True

    def _is_retired_here(self, key: ReplicaKey) -> bool:
        return self._leases.is_retired(key) and self._coordinator.shards.is_acting(shard_of(key.object_id))

    def _show_waiting(self, sender: PeerId, pending: PendingReason, *, is_queued: bool) -> bool:
        """Shows a coordinator's report on a replica without a holder, and returns False if the sender may not make it.

        A coordinator cannot call a replica running, and ends only one that runs once.
        """
        key = key_of(pending)
        status = pending.status
        is_possible = status.phase == "Pending" or (status.phase in _ENDS and runs_once(self.local.view, key.object_id))
        if status.ready or not is_possible or not self.local.ranking.is_coordinator_of(sender, key.object_id):
            return False
        is_held = self._leases.get(key) is not None or self.gate.has_live_holder(key)
        is_held = is_held or (status.phase in _ENDS and self.gate.awaits_holder(key))
        if not is_held and not self._trials.has(key.object_id, key.generation):
            self.show(Show(key, status, is_queued))
        return True


def _has_ended(status: InstanceStatus) -> bool:
    """True if the replica takes no room on its node."""
    return status.reason == STOPPED or status.phase in _ENDS
