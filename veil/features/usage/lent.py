"""Measures how long guests hold room on this machine: from their binding until they have finished or are gone."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import pairwise

from veil.base.types import ReplicaKey
from veil.model.store.journal.amounts import HOUR_MS, SECOND_MS, Amounts
from veil.model.store.journal.usage import LENT, UsageMeter, UsageSpan
from veil.model.wire.codec import decode
from veil.model.wire.objects import Resources
from veil.node.guests import UNKNOWN
from veil.node.ports.feature import FeaturePorts
from veil.node.ports.granted import HeldRoom, ReplicaRoom, UsageTables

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

    def __init__(self, node: FeaturePorts) -> None:
        self._node = node
        self._room = node.granted(HeldRoom)
        self._peer = node.peer
        self._clock = node.clock
        self._record = node.granted(UsageTables).meters
        self._started_ms = int(self._clock.now_s() * SECOND_MS)
        self.counted_ms = self._record.counted_ms(self._peer) or self._started_ms
        self._staying: dict[ReplicaKey, _Stay] = {}
        self._ended: list[_Stay] = []
        self._inherited = {replica.key for replica in self._room.replicas() if replica.state == "bound"}
        """The replicas from before this start, until it is known what became of them."""
        self._resume_by_s: float | None = None
        self._room.subscribe_bindings(self._track_stays)
        self._room.subscribe_statuses(self._track_stays)

    async def sync(self) -> None:
        has_news = self._ended or self._inherited or any(stay.since_ms > self.counted_ms for stay in self._staying.values())
        if has_news or self._now_ms() >= self.counted_ms + WRITE_MS:
            self.count()

    def count(self) -> None:
        """Brings the record up to now, unless the node has only just started. Raises StorageUnavailable."""
        if not self._node.follower.caught_up or not self._resume():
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
            elif self._node.guests.organisation(key.object_id) != UNKNOWN:
                del self._staying[key]

    def _now_ms(self) -> int:
        return max(self.counted_ms, int(self._clock.now_s() * SECOND_MS))

    def _track_stays(self) -> None:
        held = {replica.key: replica for replica in self._room.replicas() if self._holds_room(replica)}
        for key in self._staying.keys() - held.keys():
            self._ended.append(replace(self._staying.pop(key), until_ms=self._now_ms()))
        for key in held.keys() - self._staying.keys() - self._inherited:
            if held[key].state == "bound" and (meter := self._meter_of(key)):
                self._staying[key] = _Stay(meter, _size_of(held[key]), self._now_ms())

    def _holds_room(self, replica: ReplicaRoom) -> bool:
        """True if the replica counts: from the agent's first status until it ends, but not while its node may not run it."""
        status = self._room.status_of(replica.key)
        if replica.state == "reserved" or status is None or status.phase in ("Succeeded", "Failed"):
            return False
        return self._room.permit(replica.key) != "end"

    def _meter_of(self, key: ReplicaKey) -> UsageMeter | None:
        """Returns the meter under which the replica's hours are counted; None for the organisation's own work."""
        if self._node.viewpoint.owns(key.object_id) or self._room.is_outlived(key.object_id):
            return None
        borrower = self._node.guests.organisation(key.object_id)
        own = self._node.projection.node(self._peer)
        if own is None or borrower in (UNKNOWN, own.organisation):
            return None
        return UsageMeter(LENT, self._peer, key.namespace_id, borrower, self._node.guests.name_of(borrower))

    def _resume(self) -> bool:
        """Adds the time in which guests that are still wanted ran without this process. Returns False until that is known."""
        if not self._inherited:
            return True
        room = self._room
        now_s = self._clock.monotonic_s()
        guests = {}
        self._resume_by_s = self._resume_by_s or now_s + RESUME_MAX_S
        for replica in room.replicas():
            if replica.key in self._inherited and replica.state == "bound" and (meter := self._meter_of(replica.key)):
                guests[replica.key] = replica, meter
        if now_s < self._resume_by_s and not all(room.status_of(key) and room.permit(key) == "start" for key in guests):
            return False
        for key, (replica, meter) in guests.items():
            if room.is_desired(key):
                self._ended.append(_Stay(meter, _size_of(replica), *self._last_run_ms(replica)))
        self._inherited.clear()
        return True

    def _last_run_ms(self, replica: ReplicaRoom) -> tuple[int, int]:
        """Returns when the replica has run for certain. A failure may be a power cut's, whose time is unknown."""
        status = self._room.status_of(replica.key)
        if status is not None and self._holds_room(replica):
            return min(status.started_s * SECOND_MS or self._started_ms, self._started_ms), self._now_ms()
        ends = [report.last_end for report in self._room.containers(replica.key) if report.last_end and report.last_end.started_s]
        if status is None or status.phase != "Succeeded" or not ends:
            return 0, 0
        return min(end.started_s for end in ends) * SECOND_MS, max(end.finished_s for end in ends) * SECOND_MS


def _size_of(replica: ReplicaRoom) -> Amounts:
    return Amounts.of(decode(replica.resources, Resources).total())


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
