"""A candidate remembers how it answered recent offers, so that follow-up decisions mark other nodes.

Where marks are sealed, no round announces who refused or who took a replica. The node says it in its encrypted telemetry instead:
it scores "never" after a refusal, and the worst score short of that after it took a replica. The memory is not durable: if it is
lost, the coordinator skips the node and asks for more marks.
"""

from dataclasses import astuple, dataclass

from veil.base.bounded_dict import BoundedDict
from veil.base.types import Figures
from veil.model.wire.placement.rounds import Open
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.settings import ROUNDS_HELD_MAX

Question = tuple[bytes, int, bytes]
"""A workload, its generation and the digest of its demand."""


@dataclass(frozen=True, slots=True)
class _Answer:
    """Holds the node's last answer to a question."""

    until_s: float
    took_among: frozenset[int]
    """The replicas of the rounds in which the node took one. A round that names one of them is a follow-up."""
    refused_with: Figures | None
    """What was free when the node refused; None if it accepted the whole offer."""


class RecentOffers:
    """Remembers answers for the length of a round, in epochs that seal their marks."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._answers = BoundedDict[Question, _Answer](ROUNDS_HELD_MAX)

    def note_answer(self, opened: Open, *, took: bool, refused_with: Figures | None) -> None:
        """Notes an answer. Only a refusal that is the node's own doing belongs here: no coordinator may silence a node."""
        parts = self.local.parts_of(opened.epoch)
        if parts is None or not parts.key_epoch.seals_marks:
            return
        before = self._recent(opened)
        took_among = (before.took_among if before else frozenset()).union(opened.replicas if took else ())
        self._answers.pop(_question(opened), None)
        self._answers[_question(opened)] = _Answer(self.local.now() + self.local.settings.round_s, took_among, refused_with)

    def refuses(self, opened: Open, free: Figures) -> bool:
        """True if the node refused the same question, and has no more of any resource than it had then."""
        answer = self._recent(opened)
        if answer is None or answer.refused_with is None:
            return False
        return all(now <= then for now, then in zip(astuple(free), astuple(answer.refused_with), strict=True))

    def had_turn(self, opened: Open) -> bool:
        """True if the round follows up on one in which the node took a replica."""
        answer = self._recent(opened)
        return answer is not None and not answer.took_among.isdisjoint(opened.replicas)

    def _recent(self, opened: Open) -> _Answer | None:
        answer = self._answers.get(_question(opened))
        return answer if answer is not None and self.local.now() < answer.until_s else None


def _question(opened: Open) -> Question:
    return opened.object_id, opened.generation, opened.demand
