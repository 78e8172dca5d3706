"""A coordinator tells the home nodes why a replica waits, for as long as that is so."""

from collections.abc import Callable

from veil.base.types import PeerId, ReplicaKey
from veil.model.wire.peers.status import StatusRecord
from veil.model.wire.placement.rounds import PendingReason
from veil.secrecy.placement.effects import Effects, SendStatus, Show
from veil.secrecy.placement.local import Local


class WaitingRecords:
    """Sends the records of waiting replicas. ``reason_of`` returns why a replica waits here now; empty if it does not."""

    def __init__(self, local: Local, reason_of: Callable[[ReplicaKey], str]) -> None:
        self.local = local
        self._reason_of = reason_of
        self._records: dict[ReplicaKey, StatusRecord] = {}
        self._due_s = 0.0

    def change(self, effect: Show) -> Effects:
        """Sends a new reason."""
        key = effect.key
        status = effect.status
        number = self.local.next_record_number()
        pending = PendingReason(object_id=key.object_id, generation=key.generation, replica=key.replica, status=status)
        record = StatusRecord(number=number, report=pending, is_queued=effect.is_queued)
        self._records[key] = record
        return [SendStatus(home, key, record) for home in self._homes(key)]

    def tick(self) -> Effects:
        """Repeats the records that are still true."""
        if self.local.now() < self._due_s:
            return []
        self._due_s = self.local.now() + self.local.settings.renew_s
        effects: Effects = []
        for key, record in list(self._records.items()):
            if self._reason_of(key) == record.report.status.reason:
                effects += [SendStatus(home, key, record) for home in self._homes(key)]
            else:
                del self._records[key]
        return effects

    def _homes(self, key: ReplicaKey) -> list[PeerId]:
        return [home for home in self.local.view.homes(key.object_id) if home != self.local.peer]
