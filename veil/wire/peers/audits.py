"""Asking another node for what it keeps of a placement: auditor → coordinator or winner."""

from veil.errors import WireInvalid
from veil.wire.codec import Message, decode
from veil.wire.placement.rounds import Bound, Countersigned, Transcript
from veil.wire.scalars import Bytes32


class AuditQuestion(Message, frozen=True, tag="veil/audit-question.1"):
    """What does the receiver know of a leaf of the placement log?"""

    leaf: Bytes32
    """Its hash, as it is in the append's leaves."""


class AuditAnswer(Message, frozen=True, tag="veil/audit-answer.2"):
    """What it knows and may tell the asker."""

    bound: Bound | None
    """What the leaf stands for, with its proof."""
    transcript: Transcript | None
    """Of the leaf's round, if the receiver coordinated it."""


class SignedAuditAnswer(AuditAnswer, frozen=True, tag="veil/audit-answer.3"):
    """Of a leaf that coordinators had signed before somebody appended it: only clusters with a state channel have such."""

    signed: Countersigned


def read_answer(content: bytes) -> AuditAnswer:
    """Either kind. Raises WireInvalid."""
    try:
        return decode(content, AuditAnswer)
    except WireInvalid:
        return decode(content, SignedAuditAnswer)
