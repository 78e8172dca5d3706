"""Defines how a home node asks the node of a replica for the full error text when the replica does not run.

"Words" are that text, as the runtime or the image registry gave it. A status omits it, because a status also goes to
coordinators, and must reveal nothing of a sealed template. These messages serve nodes before 0.9.0; later releases send the text
in the status record (:mod:`veil.node.peers.words`).
"""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.placement.rounds import REASON_MAX_CHARS, Index
from veil.model.wire.scalars import Bytes32, UInt

OBJECTS_MAX = 1024
"""How many workloads one question may name."""

REPLICAS_MAX = 4096
"""How many replicas one answer may have: what one node runs."""


class WordsQuestion(Message, frozen=True, tag="veil/words-question.1"):
    """Asks for the error texts of the receiver's replicas of these workloads."""

    objects: Annotated[tuple[Bytes32, ...], Meta(max_length=OBJECTS_MAX)]


class ReplicaWords(Message, frozen=True, tag="veil/replica-words.1"):
    """Holds one replica's error text in ``words``. It replaces the message of a status that has this ``reason``."""

    object_id: Bytes32
    generation: UInt
    replica: Index
    reason: Annotated[str, Meta(max_length=REASON_MAX_CHARS)]
    words: Annotated[str, Meta(max_length=REASON_MAX_CHARS)]


class WordsAnswer(Message, frozen=True, tag="veil/words-answer.1"):
    """Lists the error texts, only for workloads whose logs the asking node may read."""

    replicas: Annotated[tuple[ReplicaWords, ...], Meta(max_length=REPLICAS_MAX)]
