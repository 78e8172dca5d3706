"""Hands the pauses of waiting replicas to the next term's coordinator, which would otherwise begin with the shortest."""

from collections.abc import Callable

from msgspec import structs

from veil.base.types import Generation, ObjectId, PeerId, ReplicaKey, Term
from veil.model.wire.placement.rounds import REASON_MAX_CHARS, InstanceStatus
from veil.model.wire.placement.waiting import StillWaiting
from veil.secrecy.placement.coordinator.backlog import Backlog, BacklogEntry, Pause
from veil.secrecy.placement.coordinator.conditions import Conditions, condition_of
from veil.secrecy.placement.coordinator.waiting.credit import Credit
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.eligibility import find_workload
from veil.secrecy.placement.rules.ranking import shard_of

INHERITED_PAUSES_MAX = 4
"""The longest pause, in ``waiting_max_s``, that a coordinator accepts from its predecessor, which may lie to delay a replica."""

OWED_PAUSES_MAX = 12
"""The largest debt that it accepts, as time to pay it off, in ``waiting_max_s``: a little more than a replica may owe."""

HEARD_LEASES = 2
"""For how many leases around the change of a term a predecessor's report counts."""


class Handover:
    """Reports waiting replicas to successors, and adopts predecessors' reports. ``circumstances`` is as in :class:`Backlog`."""

    def __init__(
        self, local: Local, backlog: Backlog, conditions: Conditions, circumstances: Callable[[ReplicaKey], object]
    ) -> None:
        self.local = local
        self._backlog = backlog
        self._conditions = conditions
        self._circumstances = circumstances
        self._term = local.ranking.term()
        self._reports: dict[ReplicaKey, tuple[StillWaiting, float]] = {}
        """The reports on replicas that are not wanted here yet, and when each arrived."""

    def view_changed(self) -> Effects:
        """Tells the new coordinators once a term has ended."""
        last_term = self._term
        self._term = self.local.ranking.term()
        if last_term == self._term:
            return []
        by_report: dict[StillWaiting, list[int]] = {}
        for entry in self._backlog.entries():
            if entry.pause is not None:
                by_report.setdefault(self._make_report(entry, entry.pause, last_term), []).append(entry.wanted.replica)
        effects: Effects = []
        for report, replicas in by_report.items():
            shard = shard_of(ObjectId(report.object_id))
            ranks = self.local.ranking.coordinators(shard, self._term)
            successors = [peer for peer in ranks if peer != self.local.peer and self.local.may_act(peer, shard, self._term)]
            effects += [self.local.send(peer, structs.replace(report, replicas=tuple(replicas))) for peer in successors]
        return effects

    def _make_report(self, entry: BacklogEntry, pause: Pause, term: Term) -> StillWaiting:
        key = entry.wanted.key
        now = self.local.now()
        reason, message = self._conditions.last_shown(key)
        return StillWaiting(
            term=term,
            object_id=key.object_id,
            generation=key.generation,
            replicas=(0,),
            status=InstanceStatus(phase="Pending", reason=reason, message=message[:REASON_MAX_CHARS]),
            attempts=entry.attempts,
            optimistic=entry.optimistic,
            due_in_s=int(max(0.0, entry.due_s - now)),
            earliest_in_s=int(max(0.0, pause.earliest_s - now)),
            owed_s=int(max(0.0, pause.credit.paid_s - now)),
        )

    def on_still_waiting(self, sender: PeerId, report: StillWaiting) -> None:
        """Records a report from the node that acted in the last term, or in the present one if this node's view is behind."""
        object_id = ObjectId(report.object_id)
        term = self.local.ranking.term()
        is_recent = report.term == term - 1 and self.local.term_age_s() < HEARD_LEASES * self.local.settings.lease_s
        if (is_recent or report.term == term) and self.local.may_act(sender, shard_of(object_id), Term(report.term)):
            keys = [ReplicaKey(object_id, Generation(report.generation), replica) for replica in report.replicas]
            self._reports |= dict.fromkeys(keys if find_workload(self.local.view, object_id) else (), (report, self.local.now()))

    def tick(self) -> Effects:
        """Adopts the reports on replicas that are wanted here by now, and shows why they wait."""
        effects: Effects = []
        for key, (report, heard_s) in list(self._reports.items()):
            entry = self._backlog.get(key) if report.term < self.local.ranking.term() else None
            if entry is not None:
                self._adopt(entry, report, heard_s)
                reason = condition_of(report.status.reason)
                message = report.status.message
                effects += self._conditions.show(key, reason, message)
            if entry is not None or self.local.now() > heard_s + HEARD_LEASES * self.local.settings.lease_s:
                del self._reports[key]
        return effects

    def _adopt(self, entry: BacklogEntry, report: StillWaiting, heard_s: float) -> None:
        """Continues a predecessor's pause, and adds the decisions that this node has spent meanwhile to the replica's debt."""
        longest_s = self.local.settings.waiting_max_s
        due_s = heard_s + min(report.due_in_s, INHERITED_PAUSES_MAX * longest_s)
        own_s = max(0.0, entry.pause.credit.paid_s - heard_s) if entry.pause is not None else 0.0
        credit = Credit(heard_s + min(report.owed_s, OWED_PAUSES_MAX * longest_s) + own_s)
        pause = Pause(credit, earliest_s=min(due_s, heard_s + report.earliest_in_s))
        self._backlog.inherit(entry, pause, due_s=due_s, attempts=report.attempts, optimistic=report.optimistic)
        entry.circumstances = self._circumstances(entry.wanted.key)
