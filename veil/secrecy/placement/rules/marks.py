"""Reads one candidate's mark from the parts that committee members signed, and checks the proof that a round chose a node.

A *part* is one member's signed partial decryption of one mark. The candidate, the coordinator, key holders, countersigners and
auditors all open the same parts in the same way. A partial does not say which rows it decrypts: only the member's signature ties
it to a round and a candidate.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from veil.base.types import ClusterId, Digest, PeerId
from veil.errors import Untrusted
from veil.model.wire.codec import sha256
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.placement.marks import MarkCountersign, MarkKeyRequest, MarkPart
from veil.model.wire.placement.rounds import Countersign, KeyRequest, Open, transcript_root
from veil.model.wire.signed import Signed, open_signed
from veil.secrecy.fhe.ports import Opened
from veil.secrecy.placement.ports import EpochParts
from veil.secrecy.placement.rules.decision import check_choice, require_checked

NONE_FITS_ROW = -1
"""The row of a result that says "none fits": its last."""

MARKED = (1, 0)
"""What a marked candidate's rows open to. The second is "none fits": where that is 1, ``choose`` marks every candidate."""

Claim = KeyRequest | Countersign | MarkKeyRequest | MarkCountersign
"""A message that claims to prove that a round chose its ``winner``."""

CannotCheck = Callable[[PeerId, int], bool]
"""Says whether a committee member is unable to check the decisions of an epoch."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MarkName:
    """Names one candidate's mark in one result, as one quorum decrypts it."""

    round: bytes
    members: tuple[int, ...]
    evaluation: bytes
    transcript: bytes
    candidate: bytes


def read_part(cluster: ClusterId, epoch: KeyEpoch, signed: Signed) -> tuple[MarkName, MarkPart]:
    """Returns a part and the mark that it belongs to. Raises Untrusted unless its member signed it and is in its quorum."""
    part = open_signed(signed, cluster, MarkPart)
    if epoch.committee[part.member - 1 : part.member] != (signed.signer,) or part.member not in part.members:
        raise Untrusted("a part of a mark is not signed by a member of its quorum")
    name = MarkName(
        round=part.round, members=part.members, evaluation=part.evaluation, transcript=part.transcript, candidate=part.candidate
    )
    return name, part


def read_parts(cluster: ClusterId, epoch: KeyEpoch, parts: Sequence[Signed]) -> tuple[MarkName, dict[int, bytes]]:
    """Returns the mark that all ``parts`` belong to, and their partials by member. Raises Untrusted."""
    decoded = [read_part(cluster, epoch, signed) for signed in parts]
    names = {name for name, _ in decoded}
    partials = {part.member: part.partial for _, part in decoded}
    if len(names) != 1 or len(partials) != len(parts):
        raise Untrusted("the parts are repeated, or belong to different rounds, quorums or candidates")
    return names.pop(), partials


def open_mark(parts: EpochParts, name: MarkName, partials: Mapping[int, bytes]) -> Opened:
    """Opens a mark together with "none fits". Raises what :meth:`veil.secrecy.fhe.ports.Combiner.open_rows` raises."""
    return parts.combiner.open_rows(name.members, partials, len(MARKED))


def is_marked(opened: Opened) -> bool:
    return tuple(opened.bits) == MARKED


def check_mark(
    cluster: ClusterId, parts: EpochParts, opened: Open, claim: MarkKeyRequest | MarkCountersign, cannot_check: CannotCheck
) -> tuple[Opened, tuple[int, ...]]:
    """Checks that the parts open to a mark of ``claim.winner``, for exactly this opening and these inputs.

    Returns what they open to, and the members whose parts are right. Raises Untrusted, or FheUnavailable.
    """
    if not parts.key_epoch.seals_marks:
        raise Untrusted("the round's key epoch does not seal its marks")
    name, partials = read_parts(cluster, parts.key_epoch, claim.parts)
    expected = (opened.round, claim.evaluation, transcript_of(claim), claim.winner)
    if (name.round, name.evaluation, name.transcript, name.candidate) != expected or claim.winner not in opened.candidates:
        raise Untrusted("the mark belongs to another round, transcript or node")
    mark = open_mark(parts, name, partials)
    require_checked(parts.key_epoch, mark, partials, cannot_check)
    if not is_marked(mark):
        raise Untrusted("the decision does not mark that node")
    return mark, tuple(member for member in sorted(partials) if member not in mark.liars)


def check_claim(cluster: ClusterId, parts: EpochParts, opened: Open, claim: Claim, cannot_check: CannotCheck) -> None:
    """Checks the proof that a round chose ``claim.winner``. Raises Untrusted, or FheUnavailable.

    In an epoch that seals its marks only the winner's mark counts as proof, and in any other only the whole result.
    """
    if isinstance(claim, MarkKeyRequest | MarkCountersign):
        check_mark(cluster, parts, opened, claim, cannot_check)
    else:
        check_choice(cluster, parts, opened, claim, cannot_check)


def transcript_of(claim: Claim) -> Digest:
    """Returns the transcript that the leaves of the claimed decision name."""
    evaluation = Digest(claim.evaluation) if isinstance(claim, MarkKeyRequest | MarkCountersign) else sha256(claim.result)
    return transcript_root(claim.open, claim.inputs, evaluation)
