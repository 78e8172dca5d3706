"""Lets a home node ask the node that acts for a namespace's GitSources for their status and their events."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.scalars import Bytes32, NamespaceField

SOURCES_MAX = 1024
"""How many sources of one namespace an answer has."""

STATUS_MAX_BYTES = 64 * 1024

EVENTS_MAX = 256
"""How many events of one namespace are reported: the newest."""

EVENT_MAX_BYTES = 8 * 1024


class SourcesQuestion(Message, frozen=True, tag="veil/sources-question.1"):
    """Asks for all sources of a namespace."""

    namespace: NamespaceField


class SourceStatus(Message, frozen=True, tag="veil/source-status.1"):
    """Holds one source's status as JSON text, without what the chain holds of it."""

    object_id: Bytes32
    status: Annotated[bytes, Meta(max_length=STATUS_MAX_BYTES)]


class SourcesAnswer(Message, frozen=True, tag="veil/sources-answer.1"):
    """Lists the sources' statuses, in no order."""

    sources: Annotated[tuple[SourceStatus, ...], Meta(max_length=SOURCES_MAX)]


class SourceEvents(Message, frozen=True, tag="veil/source-events.1"):
    """Lists the sources' events, each as JSON text, the newest last."""

    events: Annotated[tuple[Annotated[bytes, Meta(max_length=EVENT_MAX_BYTES)], ...], Meta(max_length=EVENTS_MAX)]
