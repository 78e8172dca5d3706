"""Defines how a replica takes over a place that its namespace has already, without a decision."""

from typing import Annotated, Literal

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.placement.rounds import REPLICAS_PER_ROUND_MAX, AnyBound, Bound, Replicas
from veil.model.wire.scalars import Bytes32, UInt
from veil.model.wire.signed import Signed


class Takeover(Message, frozen=True, tag="veil/takeover.1"):
    """The coordinator offers replicas to the node that has places for them. Accept and Decline answer it, as they do an Offer."""

    term: UInt
    object_id: Bytes32
    generation: UInt
    replicas: Replicas
    epoch: UInt
    places: Annotated[tuple[Bound, ...], Meta(min_length=1, max_length=REPLICAS_PER_ROUND_MAX)]
    """Has for each replica the placement whose place it takes. All name one node."""
    expires_s: UInt


class TakeoverKeyRequest(Message, frozen=True, tag="veil/takeover-key-request.1"):
    """Asks a committee member for its share of a key: the node for the resources, the coordinator for the template."""

    takeover: Signed
    """The Signed Takeover, or HomeOffer."""
    piece: Literal["resources", "template"]
    bound: AnyBound | None = None
    """The new leaf: required for ``template``."""


class OfferedPlaces(Message, frozen=True, tag="veil/offered-places.1"):
    """Tells a workload's coordinator of places that another workload leaves to it. Their node says so, or a home node."""

    object_id: Bytes32
    places: Annotated[tuple[Bound, ...], Meta(max_length=REPLICAS_PER_ROUND_MAX)]
    """Is empty while a pool for them is being placed: the workload's replicas then wait."""


class PoolWanted(Message, frozen=True, tag="veil/pool-wanted.1"):
    """A home node asks a pool's coordinator to place it. It repeats that for as long as it needs the pool."""

    object_id: Bytes32
