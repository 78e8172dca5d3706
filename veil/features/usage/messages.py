"""Defines what an organisation's machines tell each other of hours, and what a lender reports to a borrower."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.placement.rounds import Index
from veil.model.wire.scalars import Bytes32, NamespaceField

STATEMENT = "usage-statement/1"
"""This protocol answers a borrower's StatementQuestion with a UsageStatement."""

SUMS = "usage-sums/1"
"""This protocol answers a SumsQuestion of the same organisation with UsageSums."""

TEXT_MAX_CHARS = 256
STEPS_MAX = 64
"""Into how many steps a period is cut at most."""

_Text = Annotated[str, Meta(max_length=TEXT_MAX_CHARS)]

_Moment = Annotated[int, Meta(ge=0, lt=2**46)]
"""Holds Unix milliseconds, in a range that can be shown as a date."""

_Hours = Bytes32
"""Holds the hours of a core, of a GiB of memory, of a GPU and of a GiB of disk, as four big-endian doubles."""


class StatementQuestion(Message, frozen=True, tag="veil/statement-question.1"):
    """Asks what the receiver has lent to the sender's organisation in a period."""

    since_ms: _Moment
    until_ms: _Moment


class StatementLine(Message, frozen=True, tag="veil/statement-line.1"):
    """Says what one namespace has held, evenly, for a time."""

    namespace: NamespaceField
    since_ms: _Moment
    until_ms: _Moment
    hours: _Hours


class UsageStatement(Message, frozen=True, tag="veil/usage-statement.1"):
    """Covers the period up to ``until_ms``. The lines of a namespace are in order, and do not overlap."""

    lines: tuple[StatementLine, ...]
    until_ms: _Moment
    has_more: bool = False


class SumsQuestion(Message, frozen=True, tag="veil/sums-question.1"):
    """Asks for the receiver's record in the steps between these moments."""

    edges: Annotated[tuple[_Moment, ...], Meta(min_length=2, max_length=STEPS_MAX + 1)]


class MeterSums(Message, frozen=True, tag="veil/meter-sums.1"):
    """Holds what one meter (:mod:`veil.model.store.journal.usage`) has counted, by the number of each step that is not empty."""

    side: _Text
    machine: Bytes32
    namespace: NamespaceField
    partner: _Text
    partner_name: _Text
    steps: tuple[tuple[Index, _Hours], ...]


class UsageSums(Message, frozen=True, tag="veil/usage-sums.1"):
    meters: tuple[MeterSums, ...]
    behind: tuple[tuple[Bytes32, _Moment], ...]
    """The machines whose hours the record has only up to an earlier moment."""
