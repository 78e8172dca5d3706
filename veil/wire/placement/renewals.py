"""Many renewals in one message, and what is answered to each (:class:`veil.wire.placement.rounds.Renew`)."""

from typing import Annotated

from msgspec import Meta

from veil.wire.codec import Message
from veil.wire.placement.rounds import RenewReply
from veil.wire.signed import Signed

RENEWALS_MAX = 256
"""In one message: about 200 KB."""


class Renewals(Message, frozen=True, tag="veil/renewals.1"):
    """Winner → whoever should hear of what it holds."""

    renewals: Annotated[tuple[Signed, ...], Meta(min_length=1, max_length=RENEWALS_MAX)]
    """Each a Signed Renew."""


class RenewReplies(Message, frozen=True, tag="veil/renew-replies.1"):
    """The answer, in the same order."""

    replies: Annotated[tuple[RenewReply, ...], Meta(min_length=1, max_length=RENEWALS_MAX)]
