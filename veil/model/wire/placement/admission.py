"""Defines how a coordinator gets the committee's permission to open a round, before any candidate spends a pad on it."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.scalars import Bytes16, UInt

ROUNDS_STATED_MAX = 8
QUEUES_MAX = 64
"""How many other coordinators an answer counts: more than the 16 shards have coordinators and stand-ins."""

_Queues = Annotated[tuple[UInt, ...], Meta(max_length=QUEUES_MAX)]


class RoundQueue(Message, frozen=True, tag="veil/round-queue.1"):
    """A coordinator tells each committee member what work it has for the committee. Each message replaces the last."""

    number: UInt
    """Grows with each of these messages, also across restarts."""
    rounds: Annotated[tuple[Bytes16, ...], Meta(max_length=ROUNDS_STATED_MAX)]
    """Its rounds that are not decided yet."""
    waiting: UInt
    """How many workloads wait for a round."""


class RoundAdmission(Message, frozen=True, tag="veil/round-admission.1"):
    """A committee member answers the RoundQueue ``number``, and once more when the coordinator may open its next round."""

    number: UInt
    admitted: bool
    before: _Queues = ()
    """How many workloads wait at each coordinator whose turn is earlier."""
    after: _Queues = ()
    """The same for those whose turn is later."""
