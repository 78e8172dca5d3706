"""A node remembers which of its status records each receiver has."""

from veil.base.types import PeerId
from veil.model.wire.peers.status import StatusEntry
from veil.secrecy.placement.effects import SendStatus
from veil.secrecy.placement.local import Local


class AcknowledgedRecords:
    def __init__(self, local: Local) -> None:
        self.local = local
        self._at_s: dict[tuple[PeerId, int, bool], float] = {}
        self._sweep_s = 0.0

    def entry_of(self, effect: SendStatus) -> StatusEntry:
        """Returns the record's number if its receiver has the record, and else the record."""
        return effect.record.number if _name_of(effect) in self._at_s else effect.record

    def add(self, effect: SendStatus) -> None:
        now = self.local.now()
        lease_s = self.local.settings.lease_s
        self._at_s[_name_of(effect)] = now
        if now >= self._sweep_s:
            self._sweep_s = now + lease_s
            self._at_s = {name: at_s for name, at_s in self._at_s.items() if now - at_s < lease_s}

    def remove(self, effect: SendStatus) -> bool:
        """True if the receiver had acknowledged the record before."""
        return self._at_s.pop(_name_of(effect), None) is not None


def _name_of(effect: SendStatus) -> tuple[PeerId, int, bool]:
    """Returns the key of an acknowledgement. It includes the details, which a coordinator lacks when it becomes a home node."""
    return effect.peer, effect.record.number, effect.record.details is not None
