"""Defines the messages by which a round goes on without a committee member that is alive and does not answer.

They stand in the order in which they are sent. Between the first two, the member passes the request on
(:class:`veil.model.wire.placement.rounds.Passed`).
"""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.placement.rounds import Member, Members
from veil.model.wire.scalars import Bytes16, UInt
from veil.model.wire.signed import Signed


class UnansweredRequest(Message, frozen=True, tag="veil/unanswered.1"):
    """The coordinator asks a member that has released its part to pass the signed ReleaseRequest on to ``members``."""

    request: Signed
    members: Members


class Answered(Message, frozen=True, tag="veil/answered.1"):
    """A member answers the member that passed a request on to it."""

    round: Bytes16
    answer: Signed | None = None
    """Its answer for the coordinator; None if it is at work and has none yet."""


class Silent(Message, frozen=True, tag="veil/silent.1"):
    """A member states that it passed the round's request on to ``member`` and got no answer in time."""

    round: Bytes16
    epoch: UInt
    member: Member


class Silences(Message, frozen=True, tag="veil/silences.1"):
    """The coordinator shows all who judge the round's decision that enough members found one member silent."""

    statements: Annotated[tuple[Signed, ...], Meta(min_length=1, max_length=64)]
    """Each item is a Signed Silent with the same contents."""
