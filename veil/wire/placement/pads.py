"""What nodes say about pads (docs/internals/pads.md): batches before any round, differences in one, and demands."""

from typing import Annotated

from msgspec import Meta

from veil.wire.codec import Message
from veil.wire.scalars import Bytes32, Bytes64, UInt


class Difference(Message, frozen=True, tag="veil/difference.1"):
    """What ``Telemetry.vector`` is in an epoch with pads. Its digest in the Commit is that of the vector which it stands for."""

    batch: Bytes32
    """Digest of the batch's content."""
    place: Annotated[bytes, Meta(min_length=2, max_length=2)]
    """Of the pad in its batch, big-endian: a number would make some messages longer. No other round has the same."""
    difference: Annotated[bytes, Meta(max_length=4096)]


class PadsQuestion(Message, frozen=True, tag="veil/pads-question.1"):
    """Node → committee member: hold a batch of its pads, which the member fetches by digest and checks."""

    epoch: UInt
    batch: Bytes32


class PadsAnswer(Message, frozen=True, tag="veil/pads-answer.1"):
    """Whether the member holds it by now, its proof checked."""

    held: bool


class PadsVoucher(Message, frozen=True, tag="veil/pads-voucher.1"):
    """What a committee member signs once it has found the proof of a batch sound. The pads themselves name their key."""

    maker: Bytes32
    root: Bytes32
    """Of the Merkle tree over the digests of the batch's pads (:mod:`veil.wire.merkle`)."""


class PadsVouched(Message, frozen=True, tag="veil/pads-answer.2"):
    """The answer to a PadsQuestion in an epoch whose demands are pads."""

    held: bool
    voucher: Annotated[bytes, Meta(max_length=64)] = b""
    """The member's signature of the PadsVoucher; empty while it does not hold the batch."""


class PaddedDemand(Message, frozen=True, tag="veil/padded-demand.1"):
    """What ``Demand.vector`` is in an epoch whose demands are pads, signed by the pad's maker.

    Whoever reads it needs nothing else to see that the pad was proven: fewer members than decrypt would have to lie together.
    """

    object_id: Bytes32
    resources: Bytes32
    """As in the Demand: nobody else can ask with it, nor for other figures."""
    pad: Annotated[bytes, Meta(max_length=32768)]
    path: Annotated[tuple[Bytes32, ...], Meta(max_length=16)]
    """From the pad's digest to the root."""
    vouchers: Annotated[tuple[tuple[int, Bytes64], ...], Meta(max_length=64)]
    """By committee members, ascending from 1: as many as decrypt."""
    difference: Annotated[bytes, Meta(max_length=4096)]
    seed: Bytes32
    """Of the pad, for whoever has the content key of the figures."""
