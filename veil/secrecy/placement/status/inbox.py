"""A node keeps the newest status record that each sender has sent of each replica."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from veil.base.types import PeerId, ReplicaKey
from veil.model.wire.peers.status import StatusEntry, StatusRecord
from veil.model.wire.placement.holders import HELD_MAX
from veil.model.wire.placement.rounds import Renew
from veil.secrecy.placement.holder import Holder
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
class KeptRecord:
    """Holds a record, and when its sender last named it. ``holder`` is what the gate made of it."""

    record: StatusRecord
    named_s: float
    holder: Holder | None


@dataclass(slots=True)
class _Sender:
    by_number: dict[int, KeptRecord] = field(default_factory=dict)
    newest: dict[Topic, KeptRecord] = field(default_factory=dict)
    oldest_s: float = float("-inf")
    """No record was last named before this time."""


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
            kept = state.by_number.get(entry)
            return (kept.record if kept else None), False
        kept = state.newest.get(topic_of(entry))
        return (kept.record, True) if kept and kept.record.number > entry.number else (entry, False)

    def records_of(self, sender: PeerId) -> Mapping[int, KeptRecord]:
        """Returns the sender's records by number."""
        return self._senders[sender].by_number if sender in self._senders else {}

    def keep(self, sender: PeerId, record: StatusRecord, holder: Holder | None = None) -> bool:
        """Keeps a record that the caller has accepted. False if there is no room for it."""
        state = self._senders.setdefault(sender, _Sender())
        topic = topic_of(record)
        if topic in state.newest:
            state.by_number.pop(state.newest.pop(topic).record.number, None)
        if len(state.newest) >= RECORDS_MAX or record.number in state.by_number:
            return False
        state.newest[topic] = KeptRecord(record, self.local.now(), holder)
        if record.number:
            state.by_number[record.number] = state.newest[topic]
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
            if now - state.oldest_s < settings.lease_s:
                continue
            for topic in [topic for topic, kept in state.newest.items() if now - kept.named_s >= settings.lease_s]:
                state.by_number.pop(state.newest.pop(topic).record.number, None)
            state.oldest_s = min((kept.named_s for kept in state.newest.values()), default=now)
