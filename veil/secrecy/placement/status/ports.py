"""Defines what the messages that carry statuses need of placement's roles."""

from collections.abc import Iterable
from typing import Protocol

from veil.base.types import PeerId
from veil.model.wire.peers.status import StatusAck, StatusEntry
from veil.model.wire.placement.rounds import RenewReply
from veil.model.wire.signed import Signed
from veil.secrecy.placement.effects import Effects, SendStatus
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.status.acknowledged import AcknowledgedRecords


class StatusRoles(Protocol):
    """Gives the part of :class:`veil.secrecy.placement.core.Core` that sends and receives records."""

    local: Local
    acknowledged: AcknowledgedRecords

    def receive_status(self, sender: PeerId, entries: Iterable[StatusEntry]) -> tuple[list[StatusAck], Effects]: ...

    def receive_renewals(self, sender: PeerId, renewals: Iterable[Signed]) -> tuple[list[RenewReply], Effects]: ...

    def on_ack(self, sent: SendStatus, ack: StatusAck) -> Effects: ...
