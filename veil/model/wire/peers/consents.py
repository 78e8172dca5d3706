"""Carries the consents to a key epoch from node to node, and onto a node's disk (:mod:`veil.node.epochs.gate`)."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.scalars import Bytes32
from veil.model.wire.signed import Signed

CONSENTS_MAX = 192
"""How many consents a node keeps for one epoch: those of three of the largest committees."""


class EpochConsent(Message, frozen=True, tag="veil/epoch-consent.1"):
    """Says that the signer's operator agrees to the epoch with this digest."""

    digest: Bytes32


class ConsentsQuestion(Message, frozen=True, tag="veil/consents-question.1"):
    """Asks for the consents that the receiver has to the epoch with this digest."""

    digest: Bytes32


class ConsentsAnswer(Message, frozen=True, tag="veil/consents-answer.1"):
    """Holds signed :class:`EpochConsent` messages: the sender's own, and those that it has collected."""

    consents: Annotated[tuple[Signed, ...], Meta(max_length=CONSENTS_MAX + 1)]


class OperatorConsent(Message, frozen=True, tag="veil/operator-consent.1"):
    """Records that this node's operator agrees to an epoch."""

    digest: Bytes32
    alone: bool
    """True if the node uses the epoch without the committee's consent."""


class AcceptedEpoch(Message, frozen=True, tag="veil/accepted-epoch.1"):
    """Records that this node uses an epoch, with the consents that convinced it: nodes that were away ask for them."""

    digest: Bytes32
    was_active: bool
    """True once the node has seen the epoch active. The committees before it then count no longer."""
    consents: Annotated[tuple[Signed, ...], Meta(max_length=CONSENTS_MAX)]
