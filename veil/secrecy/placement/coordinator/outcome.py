"""Describes a round's result: the entries for the placement log, or why replicas remain unplaced."""

from dataclasses import dataclass

from veil.base.types import PeerId
from veil.model.wire.placement.rounds import Countersigned, Exclusion, Leaf
from veil.secrecy.placement.coordinator.proofs import WinnerProof
from veil.secrecy.placement.rules.mark_counts import OfferAnswers


@dataclass(frozen=True, slots=True)
class Accepted:
    """Holds an accepted ``leaf``, which is to be appended before ``expires_s`` (Unix seconds)."""

    leaf: Leaf
    expires_s: int
    proof: WinnerProof | None
    signed: Countersigned | None = None
    """The signatures by which the winner holds the replica already; then there is no proof."""


@dataclass(frozen=True, slots=True)
class RoundFailure:
    """Says why replicas are left."""

    reason: str
    message: str = ""
    without: tuple[Exclusion, ...] = ()
    """Candidates that refused or spoilt it, to be left out of the next round, each with the reason."""
    disputed: frozenset[PeerId] = frozenset()
    """Nodes that it left out for a reason that committee members know to be wrong: the next round asks them."""
    turned_away: bool = False
    """True if the committee said at once that it is too busy: that counts as no attempt, and nothing was spent."""
    answers: OfferAnswers | None = None
    """How the nodes answered, where marks are sealed and some node fits. It stays with the coordinator."""

    @property
    def outcome(self) -> str:
        """Returns the round's outcome for notes and metrics: one in which every offer was accepted has done its part."""
        return "Placed" if self.answers and self.answers.taken and not self.answers.refused else self.reason
