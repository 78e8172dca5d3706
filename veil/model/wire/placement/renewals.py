"""Defines the batch of lease renewals (:class:`veil.model.wire.placement.rounds.Renew`) that a node sends, and the replies."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.placement.rounds import RenewReply
from veil.model.wire.signed import Signed

RENEWALS_MAX = 256
"""How many renewals one message may have: about 200 KB."""


class Renewals(Message, frozen=True, tag="veil/renewals.1"):
    """A winner sends its renewals to a node that needs to know which replicas it holds."""

    renewals: Annotated[tuple[Signed, ...], Meta(min_length=1, max_length=RENEWALS_MAX)]
    """Each item is a Signed Renew."""


class RenewReplies(Message, frozen=True, tag="veil/renew-replies.1"):
    """Answers renewals, in their order."""

    replies: Annotated[tuple[RenewReply, ...], Meta(min_length=1, max_length=RENEWALS_MAX)]
