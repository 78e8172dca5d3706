"""How GitSources are, and what happened to them: a home node → the one that acts for the namespace's sources."""

from typing import Annotated

from msgspec import Meta

from veil.wire.codec import Message
from veil.wire.scalars import Bytes16, Bytes32

SOURCES_MAX = 1024
"""Of one namespace."""

STATUS_MAX_BYTES = 64 * 1024

EVENTS_MAX = 256
"""Of one namespace: the newest."""

EVENT_MAX_BYTES = 8 * 1024


class SourcesQuestion(Message, frozen=True, tag="veil/sources-question.1"):
    """All sources of a namespace."""

    namespace: Bytes16


class SourceStatus(Message, frozen=True, tag="veil/source-status.1"):
    """One source's status as JSON text, without what the chain holds of it."""

    object_id: Bytes32
    status: Annotated[bytes, Meta(max_length=STATUS_MAX_BYTES)]


class SourcesAnswer(Message, frozen=True, tag="veil/sources-answer.1"):
    """In no order."""

    sources: Annotated[tuple[SourceStatus, ...], Meta(max_length=SOURCES_MAX)]


class SourceEvents(Message, frozen=True, tag="veil/source-events.1"):
    """Each as JSON text, the newest last."""

    events: Annotated[tuple[Annotated[bytes, Meta(max_length=EVENT_MAX_BYTES)], ...], Meta(max_length=EVENTS_MAX)]
