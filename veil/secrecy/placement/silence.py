"""Remembers in which rounds a committee member was shown to be silent.

That needs the signed statements of a threshold of members, so at least one of them is honest and has asked that member itself
(:mod:`veil.secrecy.placement.committee.relays`).

A member waits for half of ``release_s`` before it signs, and its statement holds for one round. A member that returns later
does not undo a decision.

While another member could still check a decision, no role goes on with the threshold alone. A member withholds its partial
after ``telemetry_s`` (``MembersWrong``), and refuses keys; the coordinator asks for those again within ``offer_s``. The
coordinator asks one more member, or abandons the round after ``release_s``. A candidate does not answer, and a second
coordinator does not sign.
"""

from collections.abc import Sequence

from veil.base.bounded_dict import BoundedDict
from veil.base.types import ClusterId, PeerId
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.placement.silence import Silent
from veil.model.wire.signed import Signed, open_signed
from veil.secrecy.placement.settings import SILENCES_REMEMBERED_MAX


class SilentMembers:
    """Holds the members that were found silent, each with its round; the oldest is forgotten."""

    def __init__(self) -> None:
        self._silent = BoundedDict[tuple[bytes, PeerId], None](SILENCES_REMEMBERED_MAX)
        self._last: PeerId | None = None

    def has(self, round: bytes, member: PeerId) -> bool:
        return (round, member) in self._silent

    def was_last(self, member: PeerId) -> bool:
        """True if ``member`` is the one that was found silent last, and no round has had its answer since."""
        return member == self._last

    def note_answer(self, member: PeerId) -> None:
        self._last = None if member == self._last else self._last

    def record(self, cluster: ClusterId, epoch: KeyEpoch, statement: Silent, statements: Sequence[Signed]) -> bool:
        """Records a member as silent and returns True, if a quorum signed ``statement``. Raises SignatureInvalid, WireInvalid."""
        signers = {signed.signer for signed in statements if open_signed(signed, cluster, Silent) == statement}.intersection(
            epoch.committee
        )
        if statement.epoch != epoch.epoch or statement.member > len(epoch.committee) or len(signers) < epoch.threshold:
            return False
        self._last = PeerId(epoch.committee[statement.member - 1])
        self._silent[statement.round, self._last] = None
        return True
