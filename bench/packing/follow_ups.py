"""Applies the coordinator's own rule for the number of marks to many workloads side by side."""

from functools import lru_cache

import numpy as np

from bench.packing.load import Ints
from veil.base.types import PeerId
from veil.secrecy.fhe.circuits.spec import MARKS_MAX
from veil.secrecy.placement.rules.mark_counts import NO_PROGRESS, OfferAnswers, PlacementProgress, marks_for
from veil.secrecy.placement.rules.policies import Manner

REMEMBERED = 1 << 15
"""How many results of the rule are kept. Most workloads take the same few courses."""


class FollowUps:
    """Holds the progress of ``count`` workloads. ``rows`` name some of them; other arrays have a row for each of these."""

    def __init__(self, manner: Manner, *, candidates: int, count: int) -> None:
        self._manner = manner
        self._steps = (*range(1, min(candidates, MARKS_MAX + 1)), candidates)
        self._progress = [NO_PROGRESS] * count

    def marks(self, rows: Ints, left: Ints) -> Ints:
        """Returns how many marks each workload's next decision asks for."""
        cases = [(self._progress[row], one) for row, one in zip(rows.tolist(), left.tolist(), strict=True)]
        known = {(progress, count): marks_for(self._manner, count, self._steps, progress) for progress, count in set(cases)}
        return np.array([known[case] for case in cases], np.int64)

    def note(self, rows: Ints, marks: Ints, shown: Ints, taken: Ints, offered: Ints) -> None:
        """Notes how a decision ended: how many nodes showed a mark, and how many replicas each node took and was offered."""
        refused = (taken < offered).sum(axis=1) * (not self._manner.spread)
        ends = np.stack([rows, marks, shown, (taken > 0).sum(axis=1), taken.sum(axis=1), refused], axis=1)
        for row, *end in ends.tolist():
            self._progress[row] = _after(self._progress[row], *end)


@lru_cache(maxsize=REMEMBERED)
def _after(progress: PlacementProgress, marks: int, shown: int, takers: int, took: int, refusers: int) -> PlacementProgress:
    """The rule goes by counts alone, so any new names will do for the nodes."""
    if not shown:
        return progress.after_none_fits()
    nodes = [PeerId(bytes([progress.decisions, place])) for place in range(shown)]
    taken = {node: (took + place) // takers for place, node in enumerate(nodes[:takers])}
    return progress.after(OfferAnswers(shown=frozenset(nodes), taken=taken, refused=frozenset(nodes[:refusers])), marks)
