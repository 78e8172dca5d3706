"""Measures how long guests hold room on this machine: from their binding until they have finished or are gone."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import pairwise

from veil.base.types import ReplicaKey
from veil.model.store.journal import Binding
from veil.model.store.journal.amounts import HOUR_MS, SECOND_MS, Amounts
from veil.model.store.journal.usage import LENT, UsageMeter, UsageSpan
from veil.model.wire.codec import decode
from veil.model.wire.objects import Resources
from veil.node.guests import UNKNOWN
from veil.node.parts.core_parts import CoreParts

WRITE_MS = 30 * SECOND_MS
"""How often a steady load is written, and so how much of it a power cut can lose."""

RESUME_MAX_S = 30.0
"""How long a node that has started waits to learn which guests have run on without it."""


@dataclass(frozen=True, slots=True)
class _Stay:
    meter: UsageMeter
    size: Amounts
    since_ms: int
    until_ms: int = 0


class LentHours:
    """Follows the bindings, and writes their hours to the journal. What it has counted up to ``counted_ms`` is final."""

    def __init__(self, node: CoreParts) -> None:
        self._state = node.state
        self._placement = node.replicas.placement
        self._agent = node.replicas.hosting.agent
        self._peer = node.local.identity.peer_id
        self._clock = node.local.clock
        self._record = node.local.journal.usage
        self._started_ms = int(self._clock.now_s() * SECOND_MS)
        self.counted_ms = self._record.counted_ms(self._peer) or self._started_ms
        self._staying: dict[ReplicaKey, _Stay] = {}
        self._ended: list[_Stay] = []
        self._inherited = {binding.key for binding in self._placement.bindings() if binding.state == "bound"}
        """The replicas from before this start, until it is known what became of them."""
        self._resume_by_s: float | None = None
        self._placement.subscribe_bindings(self._track_stays)
        self._placement.subscribe_statuses(self._track_stays)

    async def sync(self) -> None:
        has_news = self._ended or self._inherited or any(stay.since_ms > self.counted_ms for stay in self._staying.values())
        if has_news or self._now_ms() >= self.counted_ms + WRITE_MS:
            self.count()

    def count(self) -> None:
        """Brings the record up to now, unless the node has only just started. Raises StorageUnavailable."""
        if not self._state.follower.caught_up or not self._resume():
            return
        self._track_stays()
        now_ms = self._now_ms()
        stays = [*self._ended, *(replace(stay, until_ms=now_ms) for stay in self._staying.values())]
        if stays:
            self._record.add(self._peer, _spans(stays, self.counted_ms, now_ms), now_ms)
        self.counted_ms = now_ms
        self._ended = []
        for key, stay in list(self._staying.items()):  # a namespace can change hands
            if meter := self._meter_of(key):
                self._staying[key] = replace(stay, meter=meter)
            elif self._state.guests.organisation(key.object_id) != UNKNOWN:
                del self._staying[key]

    def _now_ms(self) -> int:
        return max(self.counted_ms, int(self._clock.now_s() * SECOND_MS))

    def _track_stays(self) -> None:
        held = {binding.key: binding for binding in self._placement.bindings() if self._holds_room(binding)}
        for key in self._staying.keys() - held.keys():
            self._ended.append(replace(self._staying.pop(key), until_ms=self._now_ms()))
        for key in held.keys() - self._staying.keys() - self._inherited:
            if held[key].state == "bound" and (meter := self._meter_of(key)):
                self._staying[key] = _Stay(meter, _size_of(held[key]), self._now_ms())

    def _holds_room(self, binding: Binding) -> bool:
        """True if the replica counts: from the agent's first status until it ends, but not while its node may not run it."""
        status = self._placement.status_of(binding.key)
        if binding.state == "reserved" or status is None or status.phase in ("Succeeded", "Failed"):
            return False
        return self._placement.permit(binding.key) != "end"

    def _meter_of(self, key: ReplicaKey) -> UsageMeter | None:
        """Returns the meter under which the replica's hours are counted; None for the organisation's own work."""
        if self._state.viewpoint.owns(key.object_id) or self._placement.is_outlived(key.object_id):
            return None
        borrower = self._state.guests.organisation(key.object_id)
        own = self._state.projection.node(self._peer)
        if own is None or borrower in (UNKNOWN, own.organisation):
            return None
        return UsageMeter(LENT, self._peer, key.namespace_id, borrower, self._state.guests.name_of(borrower))

    def _resume(self) -> bool:
        """Adds the time in which guests that are still wanted ran without this process. Returns False until that is known."""
        if not self._inherited:
            return True
        placement = self._placement
        now_s = self._clock.monotonic_s()
        guests = {}
        self._resume_by_s = self._resume_by_s or now_s + RESUME_MAX_S
        for binding in placement.bindings():
            if binding.key in self._inherited and binding.state == "bound" and (meter := self._meter_of(binding.key)):
                guests[binding.key] = binding, meter
        if now_s < self._resume_by_s and not all(placement.status_of(key) and placement.permit(key) == "start" for key in guests):
            return False
        for key, (binding, meter) in guests.items():
            if key in self._agent.desired():
                self._ended.append(_Stay(meter, _size_of(binding), *self._last_run_ms(binding)))
        self._inherited.clear()
        return True

    def _last_run_ms(self, binding: Binding) -> tuple[int, int]:
        """Returns when the replica has run for certain. A failure may be a power cut's, whose time is unknown."""
        status = self._placement.status_of(binding.key)
        if status is not None and self._holds_room(binding):
            return min(status.started_s * SECOND_MS or self._started_ms, self._started_ms), self._now_ms()
        ends = [
            report.last_end for report in self._agent.containers(binding.key) if report.last_end and report.last_end.started_s
        ]
        if status is None or status.phase != "Succeeded" or not ends:
            return 0, 0
        return min(end.started_s for end in ends) * SECOND_MS, max(end.finished_s for end in ends) * SECOND_MS


def _size_of(binding: Binding) -> Amounts:
    return Amounts.of(decode(binding.resources, Resources).total())


def _spans(stays: Iterable[_Stay], since_ms: int, until_ms: int) -> Iterator[UsageSpan]:
    """Yields the hours of each meter within the period, in order, cut wherever a stay begins or ends."""
    by_meter = defaultdict(list)
    for stay in stays:
        by_meter[stay.meter].append(stay)
    for meter, meter_stays in by_meter.items():
        edges = {min(max(at_ms, since_ms), until_ms) for stay in meter_stays for at_ms in (stay.since_ms, stay.until_ms)}
        for start_ms, end_ms in pairwise(sorted(edges)):
            held = Amounts.total(stay.size for stay in meter_stays if stay.since_ms <= start_ms < stay.until_ms)
            yield UsageSpan(meter, start_ms, end_ms, held.times((end_ms - start_ms) / HOUR_MS))
