"""Lets an auditor ask a coordinator or a winner for what it keeps of a placement."""

from veil.errors import WireInvalid
from veil.wire.codec import Message, decode
from veil.wire.placement.rounds import Bound, Countersigned, Transcript
from veil.wire.scalars import Bytes32


class AuditQuestion(Message, frozen=True, tag="veil/audit-question.1"):
    """Asks what the receiver knows of a leaf of the placement log."""

    leaf: Bytes32
    """The leaf's hash, as it is in the append's leaves."""


class AuditAnswer(Message, frozen=True, tag="veil/audit-answer.2"):
    """Carries what the receiver knows of the leaf and may tell the asker."""

    bound: Bound | None
    """What the leaf stands for, with its proof."""
    transcript: Transcript | None
    """The transcript of the leaf's round, if the receiver coordinated it."""


class SignedAuditAnswer(AuditAnswer, frozen=True, tag="veil/audit-answer.3"):
    """Answers for a leaf that coordinators had signed before a node appended it: only clusters with a state channel have such."""

    signed: Countersigned


def read_answer(content: bytes) -> AuditAnswer:
    """Returns an audit answer of either kind. Raises WireInvalid."""
    try:
        return decode(content, AuditAnswer)
    except WireInvalid:
        return decode(content, SignedAuditAnswer)
