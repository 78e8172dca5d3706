"""Defines the messages about pads (docs/internals/pads.md): batches before any round, differences during one, and demands."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.scalars import Bytes32, Bytes64, UInt


class Difference(Message, frozen=True, tag="veil/difference.1"):
    """Stands in ``Telemetry.vector`` in an epoch with pads.

    Its digest in the Commit is that of the vector which it stands for.
    """

    batch: Bytes32
    """Digest of the batch's content."""
    place: Annotated[bytes, Meta(min_length=2, max_length=2)]
    """The pad's place in its batch, big-endian: a number would make some messages longer. No other round uses this pad."""
    difference: Annotated[bytes, Meta(max_length=4096)]


class PadsQuestion(Message, frozen=True, tag="veil/pads-question.1"):
    """A node asks a committee member to hold a batch of its pads, which the member fetches by digest and checks."""

    epoch: UInt
    batch: Bytes32


class PadsAnswer(Message, frozen=True, tag="veil/pads-answer.1"):
    """Says whether the member holds the batch by now, its proof checked."""

    held: bool


class PadsVoucher(Message, frozen=True, tag="veil/pads-voucher.1"):
    """A committee member signs this once it has found the proof of a batch sound. The pads themselves name their key."""

    maker: Bytes32
    root: Bytes32
    """The root of the Merkle tree over the digests of the batch's pads (:mod:`veil.model.wire.merkle`)."""


class PadsVouched(Message, frozen=True, tag="veil/pads-answer.2"):
    """Answers a PadsQuestion in an epoch whose demands are pads."""

    held: bool
    voucher: Annotated[bytes, Meta(max_length=64)] = b""
    """The member's signature of the PadsVoucher; empty while it does not hold the batch."""


class PaddedDemand(Message, frozen=True, tag="veil/padded-demand.1"):
    """Stands in ``Demand.vector`` in an epoch whose demands are pads, signed by the pad's maker.

    A reader needs nothing else to see that the pad was proven: fewer members than decrypt would have to lie together.
    """

    object_id: Bytes32
    resources: Bytes32
    """This is the digest that the Demand has: no other node can ask with it, nor for other figures."""
    pad: Annotated[bytes, Meta(max_length=32768)]
    path: Annotated[tuple[Bytes32, ...], Meta(max_length=16)]
    """The Merkle path from the pad's digest to the root."""
    vouchers: Annotated[tuple[tuple[int, Bytes64], ...], Meta(max_length=64)]
    """The signatures by committee member, ascending from 1: as many as it takes to decrypt."""
    difference: Annotated[bytes, Meta(max_length=4096)]
    seed: Bytes32
    """The pad's seed, for a node that has the content key of the figures."""
