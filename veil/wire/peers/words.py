"""Why replicas do not run, in full: asked by home nodes of the winners, as logs are.

A status goes to coordinators, too, and names nothing of a template that is sealed.
"""

from typing import Annotated

from msgspec import Meta

from veil.wire.codec import Message
from veil.wire.placement.rounds import REASON_MAX_CHARS, Index
from veil.wire.scalars import Bytes32, UInt

OBJECTS_MAX = 1024
"""Workloads in one question."""

REPLICAS_MAX = 4096
"""Replicas in one answer: what one node runs."""


class WordsQuestion(Message, frozen=True, tag="veil/words-question.1"):
    """Of all replicas of these workloads that the one who is asked is to run."""

    objects: Annotated[tuple[Bytes32, ...], Meta(max_length=OBJECTS_MAX)]


class ReplicaWords(Message, frozen=True, tag="veil/replica-words.1"):
    """What goes for the message of a status with ``reason``."""

    object_id: Bytes32
    generation: UInt
    replica: Index
    reason: Annotated[str, Meta(max_length=REASON_MAX_CHARS)]
    words: Annotated[str, Meta(max_length=REASON_MAX_CHARS)]


class WordsAnswer(Message, frozen=True, tag="veil/words-answer.1"):
    """Only of workloads that the asker may read the logs of."""

    replicas: Annotated[tuple[ReplicaWords, ...], Meta(max_length=REPLICAS_MAX)]
