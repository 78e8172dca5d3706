"""A node keeps the newest status record that each sender has sent of each replica."""

from dataclasses import dataclass, field

from veil.base.types import PeerId, ReplicaKey
from veil.model.wire.peers.status import StatusEntry, StatusRecord
from veil.model.wire.placement.holders import HELD_MAX
from veil.model.wire.placement.rounds import Renew
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.leaves import key_of

RECORDS_MAX = 4 * HELD_MAX
"""How many records of one sender are kept. It has to send the others whole each time."""

Topic = tuple[ReplicaKey, bool]
"""A replica, and whether the sender reports as its holder: the same node can be its coordinator."""


def topic_of(record: StatusRecord) -> Topic:
    report = record.report
    return (key_of(report.bound.leaf), True) if isinstance(report, Renew) else (key_of(report), False)


@dataclass(slots=True)
class _Sender:
    records: dict[int, StatusRecord] = field(default_factory=dict)
    newest: dict[Topic, tuple[int, float]] = field(default_factory=dict)
    """The number of each topic's record, and when the sender last named it."""


class StatusInbox:
    """Forgets a record that its sender has not named for a lease, so a sender whose clock was set back is heard again."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._senders: dict[PeerId, _Sender] = {}
        self._sweep_s = 0.0

    def read(self, sender: PeerId, entry: StatusEntry) -> tuple[StatusRecord | None, bool]:
        """Returns the record to act on, and whether the entry is late.

        The record is None for an unknown number. An entry is late if a newer record is kept here; that record is then returned.
        """
        state = self._senders.get(sender) or _Sender()
        if isinstance(entry, int):
            return state.records.get(entry), False
        number, _ = state.newest.get(topic_of(entry), (0, 0.0))
        return (state.records[number], True) if number > entry.number else (entry, False)

    def keep(self, sender: PeerId, record: StatusRecord) -> bool:
        """Keeps a record that the caller has accepted. False if there is no room for it."""
        state = self._senders.setdefault(sender, _Sender())
        topic = topic_of(record)
        if topic in state.newest:
            state.records.pop(state.newest.pop(topic)[0], None)
        if len(state.newest) >= RECORDS_MAX or record.number in state.records:
            return False
        state.newest[topic] = record.number, self.local.now()
        if record.number:
            state.records[record.number] = record
        return True

    def hears(self, holder: PeerId, key: ReplicaKey) -> bool:
        """True if ``holder`` has reported the replica, or its end, to this node within about a lease."""
        return holder in self._senders and (key, True) in self._senders[holder].newest

    def sweep(self) -> None:
        now = self.local.now()
        settings = self.local.settings
        if now < self._sweep_s:
            return
        self._sweep_s = now + settings.renew_s
        for state in self._senders.values():
            for topic, (number, named_s) in list(state.newest.items()):
                if now - named_s >= settings.lease_s:
                    del state.newest[topic]
                    state.records.pop(number, None)
