"""Lets a home node ask the node that acts for a namespace's autoscalers for their status."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.scalars import Bytes32, NamespaceField

AUTOSCALERS_MAX = 1024
"""How many autoscalers of one namespace an answer has."""

AUTOSCALER_STATUS_MAX_BYTES = 16 * 1024
"""A status has room for the most metrics that the schema allows, and three conditions."""


class AutoscalersQuestion(Message, frozen=True, tag="veil/autoscalers-question.1"):
    """Asks for all autoscalers of a namespace."""

    namespace: NamespaceField


class AutoscalerStatus(Message, frozen=True, tag="veil/autoscaler-status.1"):
    """Holds one autoscaler's status as JSON text."""

    object_id: Bytes32
    status: Annotated[bytes, Meta(max_length=AUTOSCALER_STATUS_MAX_BYTES)]


class AutoscalersAnswer(Message, frozen=True, tag="veil/autoscalers-answer.1"):
    """Lists the statuses, in no order."""

    autoscalers: Annotated[tuple[AutoscalerStatus, ...], Meta(max_length=AUTOSCALERS_MAX)]
