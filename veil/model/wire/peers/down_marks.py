"""Lets one member collect from the others their operators' signatures that a node is dead. Members take turns at that."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.scalars import Bytes32, UInt

SIGNATURE_MAX_BYTES = 65
"""How long an EIP-712 signature (r, s, v) is."""


class MarkDownQuestion(Message, frozen=True, tag="veil/mark-down-question.1"):
    """Asks whether the receiver, too, considers ``peer`` dead in this incarnation."""

    peer: Bytes32
    incarnation: UInt


class MarkDownAnswer(Message, frozen=True, tag="veil/mark-down-answer.1"):
    """Carries the signature of the receiver's operator for the registry's markDown, or why there is none."""

    signature: Annotated[bytes, Meta(max_length=SIGNATURE_MAX_BYTES)]
    """The operator's signature; empty for none."""
    reason: Annotated[str, Meta(max_length=32)]
    """Why there is no signature; empty for no reason."""
