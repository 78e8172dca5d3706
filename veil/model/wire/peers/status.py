"""Defines the record by which a replica's status reaches coordinators and home nodes (:mod:`veil.secrecy.placement.status`)."""

from collections.abc import Sequence
from typing import Annotated

from msgspec import Meta

from veil.base.types import SHARDS
from veil.errors import WireInvalid
from veil.model.wire.codec import Message
from veil.model.wire.peers.containers import CONTAINERS_MAX, ContainerReport
from veil.model.wire.placement.endorsements import UNENDORSED, Endorsements
from veil.model.wire.placement.holdings import ShardEnd
from veil.model.wire.placement.renewals import RENEWALS_MAX
from veil.model.wire.placement.rounds import PendingReason, Reason, Renew, RenewReply
from veil.model.wire.scalars import UInt

STATUS = "status/1"
"""This protocol answers a StatusBatch with StatusAcks. Both are padded to a class of sizes."""


class StatusDetails(Message, frozen=True, tag="veil/status-details.1"):
    """Holds the part of a status that only home nodes and viewers get, because it shows something of the template."""

    message: Reason = ""
    """The status' message with the runtime's or the registry's own words."""
    containers: Annotated[tuple[ContainerReport, ...], Meta(max_length=CONTAINERS_MAX)] = ()


class StatusRecord(Message, frozen=True, tag="veil/status-record.1"):
    """Holds all that one node reports of a replica: its holder, or its coordinator while it waits for a node."""

    number: UInt
    """Unique among the sender's records, and higher in a later one. A message of 0.8.0 is read as a record with 0."""
    report: Renew | PendingReason
    endorsements: Endorsements = UNENDORSED
    details: StatusDetails | None = None
    is_queued: bool = False
    """True if the replica waits because other rounds are ahead of its own."""


StatusEntry = StatusRecord | UInt
"""An entry is a record, or the number of one that the receiver has acknowledged and that is still true."""


class StatusBatch(Message, frozen=True, tag="veil/status-batch.1"):
    """Carries a node's entries for one receiver."""

    entries: Annotated[tuple[StatusEntry, ...], Meta(min_length=1, max_length=RENEWALS_MAX)]


class StatusAck(Message, frozen=True, tag="veil/status-ack.1"):
    """Answers one entry."""

    is_kept: bool
    """True if the receiver has the record, so that its number is enough from now on."""
    reply: RenewReply | None = None
    """The answer to a holder; None for a coordinator, and for a number that the receiver does not know."""


class StatusAcks(Message, frozen=True, tag="veil/status-acks.1"):
    """Answers a batch. Most entries get the same answer, so each takes one byte here."""

    distinct: Annotated[tuple[StatusAck, ...], Meta(max_length=RENEWALS_MAX)]
    places: Annotated[bytes, Meta(max_length=RENEWALS_MAX)]
    """For each entry in the batch's order, the place of its answer in ``distinct``."""

    @classmethod
    def of(cls, acks: Sequence[StatusAck]) -> StatusAcks:
        distinct = tuple(dict.fromkeys(acks))
        return cls(distinct=distinct, places=bytes(map(distinct.index, acks)))

    @property
    def acks(self) -> list[StatusAck]:
        """Returns the answers in the batch's order. Raises WireInvalid."""
        if any(place >= len(self.distinct) for place in self.places):
            raise WireInvalid("a status entry has no answer")
        return [self.distinct[place] for place in self.places]


class HeldRecords(Message, frozen=True, tag="veil/holdings-answer.2"):
    """Answers a HoldingsQuestion as a HoldingsAnswer does, with records in place of signed renewals."""

    shards: Annotated[tuple[ShardEnd, ...], Meta(max_length=SHARDS)]
    records: Annotated[tuple[StatusRecord, ...], Meta(max_length=RENEWALS_MAX)]
