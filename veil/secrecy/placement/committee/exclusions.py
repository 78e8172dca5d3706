"""A committee member judges the reasons for which a coordinator leaves nodes out of a round.

It checks what it can know itself: whether the node answers, whether the missing telemetry is here, and whether the coordinator
asked for the keys of the refused offer. A reason from an earlier round counts only if this member was asked in that round, for
the same workload, and only for as long as one more round may take. So a coordinator cannot keep a node out for good.

A coordinator can provoke some reasons. These are enough to exclude a node, but do not lower the number of strangers that a round
has to ask (:func:`is_certain`).
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from veil.base.types import Digest, ObjectId, PeerId, RoundId
from veil.errors import SignatureInvalid, WireInvalid
from veil.model.wire.placement.rounds import DrawnOpen, Exclusion, Exclusions, Open, Withheld
from veil.model.wire.signed import Signed, open_signed
from veil.secrecy.placement import reasons
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.refusals import is_refusal, lacks_room
from veil.secrecy.placement.rules.apart import LEFT_OUT_AS
from veil.secrecy.placement.rules.reach import NARROW, nodes_beyond


@dataclass(frozen=True, slots=True, kw_only=True)
class EarlierRound:
    """Holds what this member knows of an earlier round, because it was asked in it."""

    open: Open
    asked_s: float
    """When this member was asked (monotonic)."""
    commits: Mapping[PeerId, Digest]
    held: Mapping[PeerId, Digest]
    """Digests of the telemetry of that round which has come here."""
    named: frozenset[PeerId]
    """The candidates that this member blamed when it withheld its partial."""
    released: bool
    """True if this member released its partial, or withheld it only because it was busy or the coordinator had stopped waiting.

    Then the coordinator had to ask it for the keys of each offer.
    """
    chosen: frozenset[PeerId]
    """Nodes that the round decided for and whose keys this member was asked for."""


def read_exclusions(local: Local, opened: Open, signed: Signed, coordinator: PeerId) -> tuple[Exclusion, ...]:
    """Returns a reason for each node that ``opened`` leaves out. Raises SignatureInvalid or WireInvalid."""
    exclusions = open_signed(signed, local.cluster, Exclusions, by=coordinator)
    peers = tuple(exclusion.peer for exclusion in exclusions.exclusions)
    if exclusions.round != opened.round or peers != opened.excluded:
        raise WireInvalid("the exclusions belong to another round, or do not match the nodes that the opening leaves out")
    return exclusions.exclusions


def is_founded(
    exclusion: Exclusion, opened: Open, earlier_rounds: Mapping[RoundId, EarlierRound], local: Local, committee: tuple[bytes, ...]
) -> bool:
    """True if this member can confirm the reason for an exclusion."""
    if exclusion.reason == reasons.GONE:
        return local.is_gone(PeerId(exclusion.peer))
    if exclusion.reason in NARROW:
        return exclusion.peer in nodes_beyond(local.view, ObjectId(opened.object_id), NARROW[exclusion.reason])
    if exclusion.reason in LEFT_OUT_AS.values():
        return isinstance(opened, DrawnOpen)  # only such a round is judged for company; the number of these is checked apart
    earlier = earlier_rounds.get(RoundId(exclusion.round))
    if earlier is None or not _is_recent_predecessor(earlier, opened, local):
        return False
    peer = PeerId(exclusion.peer)
    is_drawn = isinstance(opened, DrawnOpen)
    if peer not in earlier.commits:
        return False
    if exclusion.reason == reasons.REFUSED:
        return peer in earlier.chosen or (is_refusal(exclusion, local.cluster) if is_drawn else not earlier.released)
    if exclusion.reason not in reasons.SPOILT:
        return False
    if peer in earlier.named:
        return True
    if exclusion.reason == reasons.TELEMETRY_MISSING:
        missing = earlier.held.get(peer) != earlier.commits[peer]
        return missing and (not is_drawn or _has_member_statement(exclusion, local, committee))
    return _has_member_statement(exclusion, local, committee)


def is_certain(
    exclusion: Exclusion, earlier_rounds: Mapping[RoundId, EarlierRound], used_up: Collection[PeerId], local: Local
) -> bool:
    """True if a founded reason is the node's own doing: no coordinator, and no other member, can have brought it about."""
    peer = PeerId(exclusion.peer)
    earlier = earlier_rounds.get(RoundId(exclusion.round))
    match exclusion.reason:
        case reasons.GONE:
            return True
        case reasons.REFUSED:
            return lacks_room(exclusion, local.cluster)
        case reasons.TELEMETRY_MISSING:
            return earlier is not None and peer in earlier.named
    return peer in used_up


def _is_recent_predecessor(earlier: EarlierRound, opened: Open, local: Local) -> bool:
    """True if the earlier round was of the same workload, generation and epoch, and is not long over."""
    before = earlier.open
    same = (before.object_id, before.generation, before.epoch) == (opened.object_id, opened.generation, opened.epoch)
    recent = local.now() <= earlier.asked_s + 2 * local.settings.round_s
    return same and recent and before.round != opened.round


def _has_member_statement(exclusion: Exclusion, local: Local, committee: tuple[bytes, ...]) -> bool:
    """True if the exclusion has a committee member's signed statement of its reason.

    Other members may not have seen the cause.
    """
    if exclusion.word is None or exclusion.word.signer not in committee:
        return False
    try:
        statement = open_signed(exclusion.word, local.cluster, Withheld)
    except SignatureInvalid, WireInvalid:
        return False
    return (statement.round, statement.reason) == (exclusion.round, exclusion.reason) and exclusion.peer in statement.peers
