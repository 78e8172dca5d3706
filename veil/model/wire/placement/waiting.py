"""Defines what coordinators hear about replicas that wait for room."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.placement.rounds import Index, InstanceStatus
from veil.model.wire.scalars import Bytes32, UInt


class TryAgain(Message, frozen=True, tag="veil/try-again.1"):
    """Tells a coordinator that the cluster may have more room than before. It names no node, replica or cause."""


class RoomFor(Message, frozen=True, tag="veil/room-for.1"):
    """Tells a coordinator that a node of a workload's own organisation may have more room for it than before."""

    object_id: Bytes32


class StillWaiting(Message, frozen=True, tag="veil/still-waiting.1"):
    """The coordinator of ``term`` tells its successor when replicas of one workload are to be tried again."""

    term: UInt
    object_id: Bytes32
    generation: UInt
    replicas: Annotated[tuple[Index, ...], Meta(min_length=1, max_length=1000)]
    status: InstanceStatus
    """Why they wait, as the user was told."""
    attempts: UInt
    optimistic: bool
    due_in_s: UInt
    earliest_in_s: UInt
    """After how many seconds news of free room may bring the next attempt forward."""
    owed_s: UInt
    """How long it takes until the decisions about them are paid for."""
