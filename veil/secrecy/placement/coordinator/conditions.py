"""Tells users why a replica waits for a node: one reason at a time, and each once."""

from collections.abc import Sequence
from typing import NamedTuple

from veil.base.types import ReplicaKey
from veil.model.released.sentences import IN_QUEUE
from veil.model.wire.placement.rounds import REASON_MAX_CHARS, InstanceStatus
from veil.model.wire.site_rules import SiteRule
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.backlog import Backlog, BacklogEntry
from veil.secrecy.placement.coordinator.leases import LeaseTable
from veil.secrecy.placement.coordinator.waiting.admission import CommitteeQueue
from veil.secrecy.placement.effects import Effects, Show
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.eligibility import WORKLOAD, find_workload, runs_once

_SITE_REASONS = tuple(rule.value for rule in SiteRule)
"""The message of these names the sites that refuse, so it is shown again when it changes."""

QUEUE_SHOWN_LEASES = 0.25
"""How often a place in the queue is shown again, in leases: each change is a message to every home node."""

_CONDITIONS = {
    reason: reason
    for reason in (
        reasons.NO_NODE_FITS,
        reasons.DATA_STAYS,
        reasons.NO_CANDIDATES,
        reasons.FHE_UNAVAILABLE,
        reasons.QUORUM_MISSING,
        reasons.COMMITTEE_BUSY,
        reasons.STORAGE_UNAVAILABLE,
        reasons.BUDGET_EXHAUSTED,
        reasons.NAMESPACE_LIMIT,
        reasons.HOURLY_LIMIT,
        reasons.FEW_CANDIDATES,
        reasons.NO_PLACE_APART,
        reasons.CAPACITY_SHORT,
        reasons.KEY_UNAVAILABLE,
        reasons.DECRYPTION_DISPUTED,
        reasons.POLICY_UNREADABLE,
        reasons.DEMAND_NOT_PROVEN,
        reasons.NO_ROOM_FOR_GROUP,
        reasons.HOLD_EXPIRED,
        reasons.HELD_ELSEWHERE,
        *_SITE_REASONS,
    )
} | {
    reasons.EVALUATION_DIFFERS: reasons.FHE_UNAVAILABLE,
    reasons.EPOCH_DIFFERS: reasons.EPOCH_MISSING,
    reasons.EPOCH_MISSING: reasons.EPOCH_MISSING,
    reasons.DEMAND_NOT_ANCHORED: reasons.DEMAND_NOT_IN_EPOCH,
}
"""The condition that users see for each reason why a round has ended."""


class _ShownCondition(NamedTuple):
    reason: str = ""
    message: str = ""
    is_queued: bool = False
    has_ended: bool = False


_NONE = _ShownCondition()
_SUCCEEDED = _ShownCondition("Completed", "it had succeeded when its node stopped reporting", has_ended=True)
_LOST = _ShownCondition(
    reasons.NODE_LOST,
    "its node has stopped reporting or has ended it, or its home node was reset, and it must not run a second time",
    has_ended=True,
)


def condition_of(reason: str) -> str:
    """Returns the condition that users see for a round's reason. Reasons without one of their own become QuorumMissing."""
    return _CONDITIONS.get(reason, reasons.QUORUM_MISSING)


def _describe_position(count: int) -> str:
    """Returns the count in words. A large one is rounded, so that a long queue changes few messages."""
    if count <= 1:
        return "1 workload is ahead" if count else "it is next"
    rounded = round(count, 1 - len(str(count)))
    return f"{count} workloads are ahead" if count < 10 else f"about {rounded} workloads are ahead"


class Conditions:
    """Remembers the reason that was shown for each replica that this node is to place."""

    def __init__(self, local: Local, leases: LeaseTable) -> None:
        self.local = local
        self._leases = leases
        self._shown: dict[ReplicaKey, _ShownCondition] = {}
        self._queued_s: dict[ReplicaKey, float] = {}
        """When each was first shown to wait for the committee."""
        self._queue_due_s: float | None = None
        """When the queue is shown next; None while nothing waits."""
        self._all_due_s = float("-inf")

    def __contains__(self, key: ReplicaKey) -> bool:
        """True if a reason was shown for the replica."""
        return key in self._shown

    def last_shown(self, key: ReplicaKey) -> tuple[str, str]:
        """Returns the reason and the message that were shown last; empty for none."""
        condition = self._shown.get(key, _NONE)
        return condition.reason, condition.message

    def has_ended(self, key: ReplicaKey) -> bool:
        """True if the replica has had its one run, and gets no other node."""
        return self._shown.get(key, _NONE).has_ended

    def note_status(self, key: ReplicaKey, status: InstanceStatus) -> None:
        """Notes a holder's status. The success of a replica that runs at most once outlasts its lease."""
        self.forget(key)
        if status.phase == "Succeeded" and runs_once(self.local.view, key.object_id):
            self._shown[key] = _SUCCEEDED

    def show_end(self, key: ReplicaKey, *, has_succeeded: bool) -> Effects:
        """Shows what the committee knows of a replica that runs at most once, unless its holder is heard here."""
        if self._leases.get(key) is not None or not runs_once(self.local.view, key.object_id):
            return []
        end = _SUCCEEDED if has_succeeded else _LOST
        self._shown[key] = end
        status = InstanceStatus(
            phase="Succeeded" if has_succeeded else "Failed",
            reason=end.reason,
            message=end.message,
            observed_s=self.local.wall_s(),
        )
        return [Show(key, status)]

    def forget(self, key: ReplicaKey) -> None:
        """Forgets a replica that no longer waits."""
        self._shown.pop(key, None)
        self._queued_s.pop(key, None)

    def forget_deleted(self, backlog: Backlog) -> None:
        """Forgets the replicas of deleted workloads. A holder's last report or its silence can come after :meth:`forget`."""
        for key in list(self._shown):
            if key not in backlog and self.local.view.object(WORKLOAD, key.object_id) is None:
                self.forget(key)

    def queued_for_s(self, key: ReplicaKey) -> float:
        """Returns how long ago the replica was first shown to wait for the committee; infinity if it was not."""
        return self.local.now() - self._queued_s.get(key, float("-inf"))

    def show(self, key: ReplicaKey, reason: str, message: str, *, is_queued: bool = False) -> Effects:
        """Shows a replica's reason when it changes.

        An outcome stays shown while the next attempt runs. For a replica that runs and is to move, only its holder is told.
        """
        reason, message = self.adjust_for_data(key, reason, message)
        before = self._shown.get(key, _NONE)
        lease = self._leases.get(key)
        is_in_progress = reason in (reasons.PLACING, reasons.APPENDING)
        if lease is not None:
            lease.hindrance = lease.hindrance if is_in_progress and lease.hindrance in _CONDITIONS.values() else reason
            return []
        if self.has_ended(key):
            return []
        follows_message = reason in _SITE_REASONS or is_queued or before.is_queued
        is_known = before.reason == reason and (before.message == message or not follows_message)
        if is_known or (is_in_progress and before.reason in _CONDITIONS.values()):
            return []
        self._shown[key] = _ShownCondition(reason, message, is_queued)
        if is_queued:
            self._queued_s.setdefault(key, self.local.now())
        message = message[:REASON_MAX_CHARS]
        status = InstanceStatus(phase="Pending", reason=reason, message=message, observed_s=self.local.wall_s())
        return [Show(key, status, is_queued)]

    def show_all(self, entries: Sequence[BacklogEntry], reason: str, message: str) -> Effects:
        return [effect for entry in entries for effect in self.show(entry.wanted.key, reason, message)]

    def show_queue(self, waiting: Sequence[Sequence[ReplicaKey]], queue: CommitteeQueue, *, at_once: bool) -> Effects:
        """Shows now and then how many workloads are ahead of each of ``waiting``.

        A short wait is not worth a message. If the wait is certain, the caller sets ``at_once``, so that the workload soon gets a
        place pool.
        """
        now = self.local.now()
        settings = self.local.settings
        if not waiting:
            self._queue_due_s = None
        elif self._queue_due_s is None:
            self._queue_due_s = now + settings.commit_s / 2
        if is_due := self._queue_due_s is not None and now >= self._queue_due_s:
            self._queue_due_s = now + settings.commit_s / 2
        elif not at_once:
            return []
        if shows_all := is_due and now >= self._all_due_s:
            self._all_due_s = now + QUEUE_SHOWN_LEASES * settings.lease_s
        effects: Effects = []
        for place, keys in enumerate(waiting):
            if due := [key for key in keys if shows_all or not self._shown.get(key, _NONE).is_queued]:
                message = f"{IN_QUEUE}: {_describe_position(queue.ahead_of(place))}"
                effects += [effect for key in due for effect in self.show(key, reasons.PLACING, message, is_queued=True)]
        return effects

    def adjust_for_data(self, key: ReplicaKey, reason: str, message: str) -> tuple[str, str]:
        """Returns the reason and the message that the user gets: room on other nodes would not help a replica that has data."""
        if reason == reasons.NO_NODE_FITS and self._has_data(key):
            return reasons.DATA_STAYS, "the node that has its data is unreachable, or does not accept it"
        return reason, message

    def _has_data(self, key: ReplicaKey) -> bool:
        workload = find_workload(self.local.view, key.object_id)
        return workload is not None and bool(workload.envelope.steering.place(key.replica))
