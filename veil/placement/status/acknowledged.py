"""A node remembers which of its status records each receiver has."""

from veil.placement.effects import SendStatus
from veil.placement.local import Local
from veil.types import PeerId
from veil.wire.peers.status import StatusEntry


class AcknowledgedRecords:
    def __init__(self, local: Local) -> None:
        self.local = local
        self._at_s: dict[tuple[PeerId, int, bool], float] = {}
        self._sweep_s = 0.0

    def entry_of(self, sent: SendStatus) -> StatusEntry:
        """Returns the record's number if its receiver has the record, and else the record."""
        return sent.record.number if _name_of(sent) in self._at_s else sent.record

    def add(self, sent: SendStatus) -> None:
        now, lease_s = self.local.now(), self.local.settings.lease_s
        self._at_s[_name_of(sent)] = now
        if now >= self._sweep_s:
            self._sweep_s = now + lease_s
            self._at_s = {name: at_s for name, at_s in self._at_s.items() if now - at_s < lease_s}

    def remove(self, sent: SendStatus) -> bool:
        """True if the receiver had acknowledged the record before."""
        return self._at_s.pop(_name_of(sent), None) is not None


def _name_of(sent: SendStatus) -> tuple[PeerId, int, bool]:
    """A coordinator that becomes a home node has the record, and lacks its details."""
    return sent.peer, sent.record.number, sent.record.details is not None
