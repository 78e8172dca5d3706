"""Defines how a replica gets to a node of its owner without a round, and how that node gets keys from a home node."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.placement.rounds import REPLICAS_PER_ROUND_MAX, AnyBound, Leaf, Replicas
from veil.model.wire.scalars import Bytes16, Bytes32, UInt
from veil.model.wire.signed import Signed


class HomeOffer(Message, frozen=True, tag="veil/home-offer.1"):
    """The coordinator offers replicas to a node of their owner. It travels as a Takeover does, and names no places."""

    term: UInt
    object_id: Bytes32
    generation: UInt
    replicas: Replicas
    epoch: UInt
    """The key epoch whose committee gives the keys; 0 where a home node does."""
    node: Bytes32
    held: bool
    """True if another node still runs the replicas, as in an Offer."""
    expires_s: UInt
    nonce: Bytes16
    """Makes each offer another one, so that a node answers it anew."""


class HomeCountersign(Message, frozen=True, tag="veil/home-countersign.1"):
    """Asks what a Countersign asks, for the leaves of a HomeOffer."""

    offer: Signed
    leaves: Annotated[tuple[Leaf, ...], Meta(min_length=1, max_length=REPLICAS_PER_ROUND_MAX)]
    after: UInt


class HomeKeyRequest(Message, frozen=True, tag="veil/home-key-request.1"):
    """A node asks the home nodes for a key of replicas that it was offered. A ContentKeyShare answers, as the only share."""

    round: Bytes16
    object_id: Bytes32
    generation: UInt
    replicas: Replicas
    coordinator: Bytes32
    """The node that is told if the replicas have another holder: the one that made the offer, while that is open."""
    bound: AnyBound | None = None
    """The sender's leaf, which asks for the template's key. Without it the request is for the key of the resources."""

    @property
    def piece(self) -> str:
        return "resources" if self.bound is None else "template"
