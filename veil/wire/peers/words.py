"""Lets home nodes ask the winners for the full reason why replicas do not run, as they ask for logs.

A status goes to coordinators, too, and names nothing of a template that is sealed.
"""

from typing import Annotated

from msgspec import Meta

from veil.wire.codec import Message
from veil.wire.placement.rounds import REASON_MAX_CHARS, Index
from veil.wire.scalars import Bytes32, UInt

OBJECTS_MAX = 1024
"""How many workloads one question may name."""

REPLICAS_MAX = 4096
"""How many replicas one answer may have: what one node runs."""


class WordsQuestion(Message, frozen=True, tag="veil/words-question.1"):
    """Asks for the full reasons of all replicas of these workloads that the receiver is to run."""

    objects: Annotated[tuple[Bytes32, ...], Meta(max_length=OBJECTS_MAX)]


class ReplicaWords(Message, frozen=True, tag="veil/replica-words.1"):
    """Holds the words that stand for the message of a status with ``reason``."""

    object_id: Bytes32
    generation: UInt
    replica: Index
    reason: Annotated[str, Meta(max_length=REASON_MAX_CHARS)]
    words: Annotated[str, Meta(max_length=REASON_MAX_CHARS)]


class WordsAnswer(Message, frozen=True, tag="veil/words-answer.1"):
    """Lists the full reasons, only for workloads whose logs the asker may read."""

    replicas: Annotated[tuple[ReplicaWords, ...], Meta(max_length=REPLICAS_MAX)]
