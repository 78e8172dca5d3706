"""Decides how many marks a round asks for, in an epoch that seals its marks: as many as nodes will be needed.

The coordinator sees every node that shows a mark, so a round asks for few, and a follow-up decision places what is left.
:class:`PlacementProgress` sums up the earlier decisions for the next one. Everything here is pure: the simulations in ``bench``
use it as the coordinator does.

- A policy that fills nodes asks for one mark, and from the sixth decision on for up to 5, by what nodes have accepted so far.
  Full nodes drop out of the next decision.
- Spreading asks for one mark for each replica, up to 5, and for all that fit if there is a replica for every candidate. Nodes
  that got a replica give themselves the worst score short of "never" in the next decision. Several marks tell fewer scores apart.
- A node that refuses an offer tells only the coordinator. It then sends "never" for that workload until it has more room, for at
  most 75 s (45 s in ``dev``). If some node fits but no new node shows a mark, the next decision asks for more marks.
"""

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from veil.base.types import PeerId
from veil.secrecy.fhe.circuits.spec import MARKS_MAX
from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL
from veil.secrecy.placement.rules.policies import Manner

BEST_FIRST_DECISIONS = INFEASIBLE_LEVEL
"""How many decisions of a filling policy ask for one mark: as many as the default profile has levels.

Such a decision marks only the best level, so nodes are filled in their order. More marks would mix levels.
"""

GROWTH = 3
"""The factor by which the expected number of fitting nodes grows after a decision that found as many as it asked for."""


@dataclass(frozen=True, slots=True, kw_only=True)
class OfferAnswers:
    """Says how the nodes answered in one decision in which some node fits."""

    shown: frozenset[PeerId] = frozenset()
    """The nodes that showed a mark, whether they got an offer or not."""
    taken: Mapping[PeerId, int] = field(default_factory=dict)
    """How many replicas each node accepted; nodes that accepted none are left out."""
    refused: frozenset[PeerId] = frozenset()
    """The nodes that did not accept all that they were offered."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class PlacementProgress:
    """Sums up the decisions about some replicas since their last back-off. Replicas that share one are placed together."""

    decisions: int = 0
    taken: Mapping[PeerId, int] = field(default_factory=dict)
    refused: frozenset[PeerId] = frozenset()
    """The nodes that get no further offer."""
    widened: int = 0
    """How many decisions found no node for an offer, although one fits. Each makes the next ask for one step more of marks."""
    expected: int | None = None
    """How many nodes are expected to fit at most; None while no decision suggests that they are few."""
    saw_all: bool = False
    """True once fewer nodes showed a mark than were asked for: every node that fits has had its turn."""

    def after(self, answers: OfferAnswers, marks: int) -> PlacementProgress:
        """Returns the progress after a decision that asked for ``marks`` and left replicas."""
        refused = self.refused | answers.refused
        if not answers.taken and not answers.refused:
            return replace(self, decisions=self.decisions + 1, widened=self.widened + 1)
        if len(answers.shown) < marks:
            expected: int | None = len(answers.shown - refused) + 1
        else:
            expected = self.expected and GROWTH * max(self.expected, len(answers.shown))
        taken = Counter(self.taken) + Counter(answers.taken)
        saw_all = self.saw_all or len(answers.shown) < marks
        return replace(self, decisions=self.decisions + 1, taken=taken, refused=refused, expected=expected, saw_all=saw_all)

    def after_none_fits(self) -> PlacementProgress:
        """Returns the progress after a decision in which no node fits: one mark is enough to find out whether that changes."""
        return replace(self, decisions=self.decisions + 1, widened=0, expected=1)


NO_PROGRESS = PlacementProgress()
"""The progress of replicas before their first decision."""

AFTER_BACK_OFF = PlacementProgress(expected=1)
"""The progress of replicas that wait. An attempt that finds no room then costs one mark, however many they are."""


def marks_for(manner: Manner, replicas: int, steps: Sequence[int], progress: PlacementProgress = NO_PROGRESS) -> int:
    """Returns how many marks the next decision about so many replicas asks for.

    ``steps`` are the numbers that the epoch's circuits offer, ascending from 1. The last is the number of candidates and means
    all that fit: (1, 2, 3, 4, 5, 16) for 16 candidates.
    """
    needed = min(_nodes_needed(manner, replicas, progress), progress.expected or replicas)
    return _step(steps, needed, progress.widened)


def marks_max(manner: Manner, replicas: int, steps: Sequence[int], decisions: int) -> int:
    """Returns the most marks that a committee member allows after so many recent decisions about the workload."""
    return _step(steps, replicas if manner.spread or decisions >= BEST_FIRST_DECISIONS else 1, decisions)


def share_of(replicas: int, marks: int) -> int:
    """Returns how many replicas one node accepts in a round at most: its answer counts its room only up to that number."""
    return math.ceil(replicas / marks)


def _nodes_needed(manner: Manner, replicas: int, progress: PlacementProgress) -> int:
    if manner.spread:
        return replicas
    if not progress.taken or progress.decisions < BEST_FIRST_DECISIONS:
        return 1
    return min(MARKS_MAX, math.ceil(replicas * len(progress.taken) / sum(progress.taken.values())))


def _step(steps: Sequence[int], needed: int, further: int) -> int:
    """Returns the largest step that is at most ``needed``, or the one so many steps ``further``."""
    return steps[min(sum(step <= needed for step in steps) - 1 + further, len(steps) - 1)]
