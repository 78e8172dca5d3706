"""Lets an auditor ask a coordinator or a winner for what it keeps of a placement."""

from contextlib import suppress

from veil.errors import WireInvalid
from veil.model.wire.codec import Message, decode
from veil.model.wire.placement.marks import MarkTranscript
from veil.model.wire.placement.rounds import Bound, Countersigned, Transcript
from veil.model.wire.scalars import Bytes32
from veil.model.wire.signed import Signed


class AuditQuestion(Message, frozen=True, tag="veil/audit-question.1"):
    """Asks what the receiver knows of a leaf of the placement log."""

    leaf: Bytes32
    """The leaf's hash, as it is in the append's leaves."""


class AuditAnswer(Message, frozen=True, tag="veil/audit-answer.2"):
    """Carries what the receiver knows of the leaf and may tell the asker."""

    bound: Bound | None
    """The binding that the leaf stands for, with its proof."""
    transcript: Transcript | None
    """The transcript of the leaf's round, if the receiver coordinated it."""


class SignedAuditAnswer(AuditAnswer, frozen=True, tag="veil/audit-answer.3"):
    """Answers for a leaf that coordinators had signed before a node appended it: only clusters with a state channel have such."""

    signed: Countersigned


class MarkAuditAnswer(AuditAnswer, frozen=True, tag="veil/audit-answer.4"):
    """Answers for a leaf of a round with sealed marks."""

    transcript: MarkTranscript
    signed: Countersigned | None


class TakeoverAuditAnswer(AuditAnswer, frozen=True, tag="veil/audit-answer.5"):
    """Answers for a leaf whose replica took over a place. It has no round, and so no transcript."""

    takeover: Signed


def answer_with(bound: Bound | None, transcript: Transcript | None, signed: Countersigned | None) -> AuditAnswer:
    """Returns the oldest form of answer that holds all of this, which the most versions read."""
    if isinstance(transcript, MarkTranscript):
        return MarkAuditAnswer(bound=bound, transcript=transcript, signed=signed)
    if signed is not None:
        return SignedAuditAnswer(bound=bound, transcript=transcript, signed=signed)
    return AuditAnswer(bound=bound, transcript=transcript)


def read_answer(content: bytes) -> AuditAnswer:
    """Returns an audit answer of any form. Raises WireInvalid."""
    for form in (MarkAuditAnswer, SignedAuditAnswer, TakeoverAuditAnswer):
        with suppress(WireInvalid):
            return decode(content, form)
    return decode(content, AuditAnswer)
