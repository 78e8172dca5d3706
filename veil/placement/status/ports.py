"""Defines what the messages that carry statuses need of placement's roles."""

from collections.abc import Iterable
from typing import Protocol

from veil.placement.effects import Effects, SendStatus
from veil.placement.local import Local
from veil.placement.status.acknowledged import AcknowledgedRecords
from veil.types import PeerId
from veil.wire.peers.status import StatusAck, StatusEntry
from veil.wire.placement.rounds import RenewReply
from veil.wire.signed import Signed


class StatusRoles(Protocol):
    """Gives the part of :class:`veil.placement.core.Core` that sends and receives records."""

    local: Local
    acknowledged: AcknowledgedRecords

    def receive_status(self, sender: PeerId, entries: Iterable[StatusEntry]) -> tuple[list[StatusAck], Effects]: ...

    def receive_renewals(self, sender: PeerId, renewals: Iterable[Signed]) -> tuple[list[RenewReply], Effects]: ...

    def receive_renewal(self, sender: PeerId, payload: bytes) -> tuple[RenewReply, Effects]: ...

    def on_ack(self, sent: SendStatus, ack: StatusAck) -> Effects: ...
