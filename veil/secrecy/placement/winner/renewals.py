"""A node reports the state of its replicas to their coordinators and home nodes, at a constant period. That renews their leases.

Renewals go to every coordinator that may act for the shard, so a stand-in that takes over learns of a binding within one period.
Only the reply of such a coordinator can end a binding. A node renews all its replicas at the same moment, so that one message
can carry them (:mod:`veil.secrecy.placement.status.batches`). Each node has another moment.

A changed status reaches this node itself at once. Other nodes get it with the next renewal, so that the line does not show when
it changed. Renewals are faster for some seconds after a binding, while a user waits for the replica.

A home node does not learn of its own replica's end before the coordinator. It would record the end of the work on the chain, and
the coordinator would retire the replica as one that still runs.
"""

import math
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass

from msgspec.structs import replace

from veil.base.caches import object_cache
from veil.base.types import PeerId, ReplicaKey, Shard, rfc3339
from veil.model.store.journal import Binding
from veil.model.wire.peers.status import StatusDetails, StatusRecord
from veil.model.wire.placement.rounds import REASON_MAX_CHARS, AnyBound, InstanceStatus, Renew, read_bound
from veil.secrecy.placement import reasons
from veil.secrecy.placement.effects import Effects, SendStatus
from veil.secrecy.placement.gate.claims import is_proven
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.bindings import is_bound
from veil.secrecy.placement.log.leaves import PROOFS_REMEMBERED
from veil.secrecy.placement.rules.eligibility import is_over
from veil.secrecy.placement.settings import QUIET_RENEWALS_MAX, SILENT_LEASES
from veil.secrecy.placement.winner.endorsements import claim_of
from veil.secrecy.placement.winner.outlines import outline_of


@object_cache(PROOFS_REMEMBERED)
def bound_of(encoded: bytes) -> AnyBound:
    """Returns the proof of a binding, read once: it is needed for each renewal."""
    return read_bound(encoded)


@dataclass(slots=True)
class _End:
    """Holds the last record of a replica that has stopped here, and the receivers that have not acknowledged it."""

    record: StatusRecord
    unanswered_by: set[PeerId]
    until_s: float


class RenewalSchedule:
    """Decides when to renew what, to whom, and what the replies mean."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self.begun: set[ReplicaKey] = set()
        """The replicas of which a container may have started."""
        self.moving: frozenset[ReplicaKey] = frozenset()
        """The replicas that this node runs and wants other nodes to take over."""
        self.notices: Mapping[ReplicaKey, tuple[int, str]] = {}
        """When this node ends a guest (Unix seconds), and why."""
        self.details: Callable[[ReplicaKey], StatusDetails] = lambda key: StatusDetails()
        """Returns what the agent has to add for home nodes."""
        self._status: dict[ReplicaKey, InstanceStatus] = {}
        self._due_s: dict[ReplicaKey, float] = {}
        self._bound_s: dict[ReplicaKey, float] = {}
        self._changed: set[ReplicaKey] = set()
        """The replicas whose status has changed since this node last reported it to itself."""
        self._records: dict[ReplicaKey, StatusRecord] = {}
        """What was last said of each replica: most renewals say the same again."""
        self._ends: dict[ReplicaKey, _End] = {}
        self._ends_due_s = 0.0
        self._moment_s = local.peer[0] / 256 * local.settings.renew_s

    def status_changed(self, key: ReplicaKey, status: InstanceStatus) -> None:
        """Records the agent's status. Others get it with the next renewal, or at once with ``renew_on_change``."""
        before = self._status.get(key)
        self._status[key] = status
        if status.has_begun:
            self.begun.add(key)
        previous = (before.phase, before.ready, before.reason) if before else None
        if previous != (status.phase, status.ready, status.reason):
            self._changed.add(key)
            if self.local.settings.renew_on_change:
                self._due_s[key] = self.local.now()

    def note_bound(self, key: ReplicaKey) -> None:
        """Notes that the replica may start now, which begins its ``start_beats``."""
        self._bound_s[key] = self.local.now()

    def move(self, keys: frozenset[ReplicaKey]) -> None:
        """Notes that exactly these replicas are to move to other nodes from now on."""
        for key in keys - self.moving:
            self._due_s[key] = self.local.now()
        self.moving = keys

    def give_notice(self, notices: Mapping[ReplicaKey, tuple[int, str]]) -> None:
        """Notes that exactly these replicas are under notice, and reports each change at once."""
        for key, _ in notices.items() ^ self.notices.items():
            if key in self._due_s:
                self._due_s[key] = self.local.now()
        self.notices = notices

    def status_of(self, key: ReplicaKey) -> InstanceStatus | None:
        """Returns what the agent last said of the replica."""
        return self._status.get(key)

    def has_finished(self, key: ReplicaKey) -> bool:
        """True if the agent last reported the replica as Succeeded or Failed, so that nothing of it runs again."""
        status = self._status.get(key)
        return status is not None and status.phase in ("Succeeded", "Failed")

    def forget(self, key: ReplicaKey) -> None:
        self.begun.discard(key)
        self._status.pop(key, None)
        self._due_s.pop(key, None)
        self._bound_s.pop(key, None)
        self._changed.discard(key)
        self._records.pop(key, None)

    def due(self, bindings: Iterable[Binding]) -> Effects:
        """Sends the renewals that are due, and repeats the ends that a receiver has not answered yet."""
        now = self.local.now()
        effects = Effects()
        for binding in bindings:
            key = binding.key
            if binding.bound and now >= self._due_s.get(key, 0.0):
                effects += self.renew(binding)
            elif binding.bound and key in self._changed:
                effects += self._report_to_self(binding)
        self._changed.clear()
        return effects + self._repeat_ends(now)

    def next_due_s(self, after_s: float) -> float:
        """Returns when the first renewal after ``after_s`` falls due (monotonic); infinity if none will."""
        return min((due_s for due_s in self._due_s.values() if due_s > after_s), default=math.inf)

    def _report_to_self(self, binding: Binding) -> Effects:
        own = self.local.peer
        key = binding.key
        shard = Shard(bound_of(binding.bound).shard)
        if self.has_finished(key) and not self.local.may_act(own, shard, self.local.ranking.term()):
            return []
        return [SendStatus(own, key, self.record_for(own, binding))] if own in self._receivers(shard, key) else []

    def renew(self, binding: Binding) -> Effects:
        """Sends one renewal now, to the shard's coordinators and the home nodes."""
        key = binding.key
        self._ends.pop(key, None)  # it is here again
        last = self._records.get(key)
        record = self._record(binding)
        shard = Shard(bound_of(binding.bound).shard)
        is_quiet = record is last and binding.state == "bound" and key not in self.moving
        self._due_s[key] = self._next_s(self._period_s(key, is_quiet=is_quiet))
        return [SendStatus(peer, key, self._readable(peer, key, record)) for peer in self._receivers(shard, key)]

    def record_for(self, peer: PeerId, binding: Binding) -> StatusRecord:
        """Returns as much of a binding's present record as ``peer`` may read."""
        return self._readable(peer, binding.key, self._record(binding))

    def public_record(self, binding: Binding) -> StatusRecord:
        """Returns a binding's present record as a node of any organisation may read it."""
        return outline_of(self._record(binding))

    def _readable(self, peer: PeerId, key: ReplicaKey, record: StatusRecord) -> StatusRecord:
        return record if self.local.view.shows_replicas(peer, key.object_id) else outline_of(record)

    def _record(self, binding: Binding) -> StatusRecord:
        """Returns the binding's record, which keeps its number while nothing changes."""
        key = binding.key
        claim = claim_of(binding)
        status = self._status_of(binding)
        details = StatusDetails() if binding.state == "reserved" else self.details(key)
        if key in self.notices and not self.has_finished(key):
            status, details = _with_notice(status, details, *self.notices[key])
        renew = Renew(bound=claim.bound, status=status, moving=key in self.moving and binding.state == "bound")
        last = self._records.get(key)
        if last is None or (last.report, last.endorsements, last.details) != (renew, claim.endorsements, details):
            number = self.local.next_record_number()
            self._records[key] = StatusRecord(number=number, report=renew, endorsements=claim.endorsements, details=details)
        return self._records[key]

    def _period_s(self, key: ReplicaKey, *, is_quiet: bool) -> float:
        settings = self.local.settings
        age_s = self.local.now() - self._bound_s.get(key, -math.inf)
        for until_s, period_s in settings.start_beats:
            if age_s < until_s:
                return period_s
        if is_quiet and self.has_finished(key) and is_over(self.local.view, key.object_id):
            return settings.renew_s * QUIET_RENEWALS_MAX  # the line reveals nothing by that: the end is on the chain
        return settings.renew_s * (settings.quiet_renewals if is_quiet else 1)

    def _next_s(self, period_s: float) -> float:
        """Returns when this node next renews: at its own fixed offset, and at most ``period_s`` from now."""
        return ((self.local.now() - self._moment_s) // period_s + 1) * period_s + self._moment_s

    # ends

    def end(self, binding: Binding) -> Effects:
        """Reports that a replica runs here no more, until every receiver has answered or counts its lease as over."""
        key = binding.key
        bound = bound_of(binding.bound)
        now = self.local.now()
        stopped = InstanceStatus(phase="Terminating", reason=reasons.STOPPED, observed_s=self.local.wall_s())
        number = self.local.next_record_number()
        endorsements = claim_of(binding).endorsements
        record = StatusRecord(number=number, report=Renew(bound=bound, status=stopped), endorsements=endorsements)
        receivers = self._receivers(Shard(bound.shard), key)
        self._ends[key] = _End(record, set(receivers), now + SILENT_LEASES * self.local.settings.lease_s)
        self._ends_due_s = self._next_s(self.local.settings.renew_s)
        return [SendStatus(peer, key, record) for peer in receivers]

    def note_answer(self, key: ReplicaKey, peer: PeerId, number: int) -> None:
        """Notes that ``peer`` has answered the record ``number``. If that reported a replica's end, ``peer`` gets it no more."""
        if (end := self._ends.get(key)) is not None and end.record.number == number:
            end.unanswered_by.discard(peer)
            if not end.unanswered_by:
                del self._ends[key]

    def _repeat_ends(self, now: float) -> Effects:
        if not self._ends or now < self._ends_due_s:
            return []
        self._ends_due_s = self._next_s(self.local.settings.renew_s)
        self._ends = {key: end for key, end in self._ends.items() if now < end.until_s}
        return [SendStatus(peer, key, end.record) for key, end in self._ends.items() for peer in sorted(end.unanswered_by)]

    # receivers and statuses

    def is_coordinator(self, binding: Binding, peer: PeerId) -> bool:
        """True if ``peer`` is a coordinator of the binding's shard. Only their replies can end a binding."""
        if not binding.bound:
            return False
        shard = Shard(bound_of(binding.bound).shard)
        return peer in self.local.ranking.coordinators(shard, self.local.ranking.term())

    def _status_of(self, binding: Binding) -> InstanceStatus:
        """Returns the status to report; for a reserved replica, its reason tells the coordinator whether it could start now."""
        if binding.state == "superseded":
            return self._status.get(binding.key) or InstanceStatus(phase="Terminating", reason=reasons.SUPERSEDED)
        if binding.state == "reserved":
            reason = reasons.WAITING_FOR_KEY
            if binding.template and is_proven(self.local, claim_of(binding)):
                final = is_bound(self.local, bound_of(binding.bound), final=True)
                reason = reasons.WAITING_FOR_HOLDER if final else reasons.WAITING_FOR_FINALITY
            return InstanceStatus(phase="Pending", reason=reason, observed_s=self.local.wall_s())
        starting = InstanceStatus(phase="Pending", reason=reasons.STARTING, observed_s=self.local.wall_s())
        return self._status.get(binding.key, starting)

    def _receivers(self, shard: Shard, key: ReplicaKey) -> list[PeerId]:
        ranks = self.local.ranking.coordinators(shard, self.local.ranking.term())
        return list(dict.fromkeys([*ranks, *self.local.view.homes(key.object_id)]))


def _with_notice(
    status: InstanceStatus, details: StatusDetails, deadline_s: int, why: str
) -> tuple[InstanceStatus, StatusDetails]:
    """Adds a notice to a status. Its cause is in the details, and a replica that is not ready keeps its own reason."""
    notice = f"its node ends it by {rfc3339(deadline_s)}"
    brief = "; ".join(filter(None, (notice, status.message)))[:REASON_MAX_CHARS]
    in_full = "; ".join(filter(None, (f"{notice}: {why}", details.message or status.message)))[:REASON_MAX_CHARS]
    reason = status.reason if status.reason and not status.ready else reasons.UNDER_NOTICE
    return replace(status, reason=reason, message=brief), replace(details, message=in_full)
