"""Defines the messages by which a round ends in an epoch that seals its marks, in the order in which they are sent.

A *mark* is a result's bit for one candidate. No node gets partials of a whole result: the coordinator opens "none fits", each
candidate opens its own mark, and a marked one shows it. The round begins, and its offers are answered, as in
:mod:`veil.model.wire.placement.rounds`.
"""

from typing import Annotated, Literal

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.placement.rounds import CANDIDATES_MAX, REPLICAS_PER_ROUND_MAX, AnyBound, Leaf, Members, Transcript
from veil.model.wire.scalars import Bytes16, Bytes32, UInt
from veil.model.wire.signed import Signed

BOX_MAX_BYTES = 64_000
"""How long a box may be: 64 of them fit into one message. With 13 members of which 11 decrypt, a box has 2.5 KB."""

Box = Annotated[bytes, Meta(max_length=BOX_MAX_BYTES)]
"""A box is a Signed MarkPart, sealed to its candidate."""

Parts = Annotated[tuple[Signed, ...], Meta(min_length=1, max_length=64)]
"""Holds the Signed MarkParts of one candidate, from members of one quorum."""


class MarkPart(Message, frozen=True, tag="veil/mark-part.1"):
    """Holds a committee member's partial decryption of two rows: the mark of ``candidate``, then "none fits".

    A mark counts only where "none fits" is 0. The other fields are those of the member's Partial.
    """

    round: Bytes16
    member: Annotated[int, Meta(ge=1, le=64)]
    members: Members
    evaluation: Bytes32
    transcript: Bytes32
    candidate: Bytes32
    partial: bytes


class SealedRelease(Message, frozen=True, tag="veil/sealed-release.1"):
    """A committee member sends the coordinator its part of "none fits", and a box for each candidate that committed."""

    partial: Signed
    """The Signed Partial of the result's last row alone."""
    boxes: Annotated[tuple[Box, ...], Meta(max_length=CANDIDATES_MAX)]
    """The boxes stand in the order of ``Inputs.commits``."""


class MarkBoxes(Message, frozen=True, tag="veil/mark-boxes.1"):
    """The coordinator hands a candidate its boxes, one from each member that agreed on the result."""

    open: Signed
    members: Members
    evaluation: Bytes32
    transcript: Bytes32
    boxes: Annotated[tuple[Box, ...], Meta(min_length=1, max_length=64)]


class MarkAnswer(Message, frozen=True, tag="veil/mark-answer.1"):
    """A candidate answers its boxes: with the parts if it shows a mark, and otherwise without any."""

    round: Bytes16
    members: Members
    parts: Annotated[tuple[Signed, ...], Meta(max_length=64)] = ()
    disputed: bool = False
    """True if the boxes were unreadable or contradicted each other, whatever the mark is."""
    padding: bytes = b""
    """These zeros make an answer without parts as long as one with them."""


class MarkKeyRequest(Message, frozen=True, tag="veil/mark-key-request.1"):
    """The coordinator asks committee members to release the content key's share to a node that showed a mark.

    ``parts`` prove that mark and say nothing about any other candidate. A member opens them itself, as it does for a KeyRequest.
    """

    open: Signed
    inputs: Signed
    evaluation: Bytes32
    winner: Bytes32
    piece: Literal["resources", "template"]
    parts: Parts
    bound: AnyBound | None = None
    """The leaf that counts: required for ``template``."""


class MarkCountersign(Message, frozen=True, tag="veil/mark-countersign.1"):
    """Asks what a Countersign asks, with the proof of a MarkKeyRequest."""

    open: Signed
    inputs: Signed
    evaluation: Bytes32
    winner: Bytes32
    parts: Parts
    leaves: Annotated[tuple[Leaf, ...], Meta(min_length=1, max_length=REPLICAS_PER_ROUND_MAX)]
    after: UInt


class ShownMark(Message, frozen=True, tag="veil/shown-mark.1"):
    """Holds the parts that one candidate showed, wrong ones included."""

    candidate: Bytes32
    parts: Parts


class MarkTranscript(Transcript, frozen=True, tag="veil/mark-transcript.1"):
    """Holds what a coordinator keeps of a round with sealed marks. A committee member keeps a plain Transcript.

    ``partials`` are those of "none fits". ``result`` and ``telemetry`` are empty.
    """

    shown: Annotated[tuple[ShownMark, ...], Meta(max_length=CANDIDATES_MAX)] = ()
    """The marks of the nodes that got an offer, and of no others."""
