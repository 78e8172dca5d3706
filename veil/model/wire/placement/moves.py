"""Lets a draining node ask whether its replicas may leave now. The answer names a rule, and no other replica or budget."""

from typing import Annotated, Literal

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.scalars import Bytes32, NamespaceField, UInt

MOVE_TURNS = "move-turns/1"

TURNS_MAX = 1024

MoveVerdict = Literal["Granted", "ReplicasUnavailable", "DisruptionBudget", "BudgetUnknown", "Unjudged"]
"""``Unjudged`` means that the node that was asked does not decide this, or does not know the sender as the replica's holder."""


class TurnsQuestion(Message, frozen=True, tag="veil/turns-question.1"):
    """Names replicas of one namespace by workload, generation and number."""

    namespace: NamespaceField
    replicas: Annotated[tuple[tuple[Bytes32, UInt, UInt], ...], Meta(max_length=TURNS_MAX)]


class TurnsAnswer(Message, frozen=True, tag="veil/turns-answer.1"):
    """Has a verdict for each replica of the question, in its order."""

    verdicts: Annotated[tuple[MoveVerdict, ...], Meta(max_length=TURNS_MAX)]
