"""Describes what coordinators tell home nodes of a workload's rounds."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.placement.rounds import CANDIDATES_MAX, REPLICAS_PER_ROUND_MAX, Index
from veil.model.wire.scalars import Bytes16, Bytes32, UInt

NOTES_MAX = 64
"""How many rounds of one workload are reported: the newest."""

Word = Annotated[str, Meta(max_length=63)]


class RoundsQuestion(Message, frozen=True, tag="veil/rounds-question.1"):
    object_id: Bytes32


class RoundNote(Message, frozen=True, tag="veil/round-note.1"):
    """Describes one round, as :class:`veil.secrecy.placement.coordinator.notes.RoundSummary` does."""

    round: Bytes16
    generation: UInt
    replicas: Annotated[tuple[Index, ...], Meta(max_length=REPLICAS_PER_ROUND_MAX)]
    epoch: UInt
    opened_s: UInt
    candidates: UInt
    left_out: Annotated[tuple[tuple[Bytes32, Word], ...], Meta(max_length=CANDIDATES_MAX)]
    steps_ms: Annotated[dict[Word, UInt], Meta(max_length=16)]
    outcome: Word
    message: Annotated[str, Meta(max_length=200)]


class RoundsAnswer(Message, frozen=True, tag="veil/rounds-answer.1"):
    notes: Annotated[tuple[RoundNote, ...], Meta(max_length=NOTES_MAX)]
