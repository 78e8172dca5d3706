"""Lets a coordinator that has just begun to act ask what a node holds of a shard."""

from typing import Annotated

from msgspec import Meta

from veil.base.types import SHARDS
from veil.model.wire.codec import Message
from veil.model.wire.placement.renewals import RENEWALS_MAX
from veil.model.wire.scalars import UInt
from veil.model.wire.signed import Signed


class ShardEnd(Message, frozen=True, tag="veil/shard-end.1"):
    """Says where a shard's log ends as the asker sees it: the sequence of its last append, 0 for none."""

    shard: Annotated[int, Meta(ge=0, lt=SHARDS)]
    sequence: UInt


class HoldingsQuestion(Message, frozen=True, tag="veil/holdings-question.1"):
    """A coordinator asks a node what it holds of these shards."""

    shards: Annotated[tuple[ShardEnd, ...], Meta(min_length=1, max_length=SHARDS)]


class HoldingsAnswer(Message, frozen=True, tag="veil/holdings-answer.1"):
    """Answers a HoldingsQuestion.

    A shard is missing while the node looks for a leaf of its own among the appends that were named.
    """

    shards: Annotated[tuple[ShardEnd, ...], Meta(max_length=SHARDS)]
    """The shards of which ``renewals`` has all that the node holds."""
    renewals: Annotated[tuple[Signed, ...], Meta(max_length=RENEWALS_MAX)]
    """Each item is a Signed Renew."""
