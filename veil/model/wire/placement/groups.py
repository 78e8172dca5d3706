"""Defines the messages by which a group's places are held and given back, and the answer to a trial.

Only workloads with ``together`` or ``trial`` cause them, so no node of an earlier version is sent one.
"""

from typing import Annotated

from msgspec import Meta

from veil.base.types import Generation, ObjectId, ReplicaKey
from veil.model.wire.codec import Message
from veil.model.wire.objects import REPLICAS_MAX
from veil.model.wire.placement.rounds import REPLICAS_PER_ROUND_MAX, Index, Reason, Replicas
from veil.model.wire.scalars import Bytes16, Bytes32, UInt


class RoundPlaces(Message, frozen=True, tag="veil/round-places.1"):
    """Names places that one winner accepted in one round."""

    object_id: Bytes32
    generation: UInt
    """The template's generation, as in Open."""
    round: Bytes16
    replicas: Replicas

    def key_of(self, replica: int) -> ReplicaKey:
        """Returns the key of one of its replicas."""
        return ReplicaKey(ObjectId(self.object_id), Generation(self.generation), replica)


class KeepPlaces(Message, frozen=True, tag="veil/keep-places.1"):
    """The coordinator asks a winner to hold places until ``until_s`` (Unix seconds), so a late copy prolongs nothing."""

    places: RoundPlaces
    until_s: UInt


class GiveBack(Message, frozen=True, tag="veil/give-back.1"):
    """The coordinator tells a winner that it will not bind these places."""

    places: RoundPlaces


class PlacesHeld(Message, frozen=True, tag="veil/places-held.1"):
    """A winner answers KeepPlaces and GiveBack: of ``places`` it holds ``held``, until ``expires_s`` (Unix seconds)."""

    places: RoundPlaces
    held: Annotated[tuple[Index, ...], Meta(max_length=REPLICAS_PER_ROUND_MAX)]
    expires_s: UInt


class TrialAnswer(Message, frozen=True, tag="veil/trial-answer.1"):
    """Tells a trial's coordinators and home nodes for how many of its replicas there was a place. It names no node."""

    object_id: Bytes32
    generation: UInt
    """The template's generation, as in Open."""
    replicas: Annotated[int, Meta(ge=0, le=REPLICAS_MAX)]
    places: Annotated[int, Meta(ge=0, le=REPLICAS_MAX)]
    reason: Reason
    """Why the search ended before each replica had a place; empty if each had one."""
    message: Reason
    at_s: UInt
