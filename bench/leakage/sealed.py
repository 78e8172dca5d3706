"""Computes what each party sees of one decision with sealed marks, when every replica goes to a node of its own.

The marks depend only on how many candidates have each level. So the model sums over all such counts, and draws nothing.
"""

from dataclasses import dataclass
from functools import cache
from itertools import combinations_with_replacement
from math import factorial

import numpy as np

from bench.leakage.model import Rounds, entropy
from bench.packing.load import Floats, Ints
from bench.packing.marks import marked
from bench.packing.policies import Bools
from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL

SCORES = range(INFEASIBLE_LEVEL + 1)


@dataclass(frozen=True, kw_only=True)
class Offered(Rounds):
    """The party sees ``seen`` of the best nodes, which are drawn by a lot that it does not know.

    Exact circuits draw ``marks`` of them, and no party sees more. Where ties are marked, the coordinator draws and sees all.
    """

    marks: int
    seen: int

    def told(self, others: Floats) -> Floats:
        """(levels + 1, outcomes): how many other nodes are seen, first where the target is seen and then where it is not."""
        chances = chances_of(others, self.candidates - 1)
        return np.stack([_drawn(*self.results((target,), chances), self.seen) for target in SCORES])

    def results(self, first: tuple[int, ...], chances: Floats) -> tuple[Bools, Floats]:
        """Returns the results that can come where the first candidates have these scores, and how likely each is."""
        results, which = _results(self.candidates, self.marks, first)
        return results, np.bincount(which, chances).astype(np.float64)


@dataclass(frozen=True, kw_only=True)
class OwnMark(Offered):
    """The party's own node is one of the candidates, so the party also sees that node's mark.

    For each demand the node reports the level that reveals most, and shows or hides its mark, whichever reveals more.
    That is so where ties are marked. An exact mark says only that the node was drawn, which the party sees anyway.
    """

    def told(self, others: Floats) -> Floats:
        chances = chances_of(others, self.candidates - 2)
        ways = [self._told_with(chances, level, shows=shows) for level in range(INFEASIBLE_LEVEL) for shows in (False, True)]
        return max(ways, key=lambda told: float(entropy(others @ told) - others @ entropy(told)))

    def told_with(self, others: Floats, level: int, *, shows: bool) -> Floats:
        """Returns the outcomes of :class:`Offered` three times: the own node is unmarked, marked and not drawn, or drawn."""
        return self._told_with(chances_of(others, self.candidates - 2), level, shows=shows)

    def _told_with(self, chances: Floats, level: int, *, shows: bool) -> Floats:
        rows = []
        for target in SCORES:
            marks, likely = self.results((target, level), chances)
            own, rest = marks[:, 1], np.delete(marks, 1, axis=1)
            drawn = shows * own * np.minimum(self.seen / (rest.sum(axis=1) + 1), 1)
            cases = ((~own, self.seen), (own - drawn, self.seen), (drawn, self.seen - 1))
            rows.append(np.concatenate([_drawn(rest, likely * part, seen) for part, seen in cases]))
        return np.stack(rows)


def _drawn(marks: Bools, chances: Floats, seen: int) -> Floats:
    """Returns how likely each outcome is when ``seen`` marked nodes are drawn. The target has the first column of ``marks``."""
    count, width = marks.sum(axis=1), marks.shape[1]
    shown = np.minimum(count, seen)
    hit = marks[:, 0] * shown / np.maximum(count, 1)
    with_target = np.bincount(np.maximum(shown - 1, 0), chances * hit, width)
    without = np.bincount(np.minimum(shown, width - 1), chances * (1 - hit), width)
    return np.concatenate([with_target, without]).astype(np.float64)


@cache
def _others(count: int) -> tuple[Ints, Ints, Floats]:
    """Returns all sorted rows of ``count`` scores, how often each has each score, and in how many orders it can come."""
    rows = np.array(list(combinations_with_replacement(SCORES, count)), np.int64)
    counts = (rows[:, :, None] == np.array(SCORES)).sum(axis=1)
    factorials = np.array([float(factorial(one)) for one in range(count + 1)])
    return rows, counts, factorials[count] / factorials[counts].prod(axis=1)


def chances_of(others: Floats, count: int) -> Floats:
    """Returns how likely each row of :func:`_others` is."""
    _, counts, orders = _others(count)
    found: Floats = orders * np.exp(counts @ np.log(np.maximum(others, 1e-300)))
    return found


@cache
def _results(candidates: int, marks: int, first: tuple[int, ...]) -> tuple[Bools, Ints]:
    """Returns the different rows of marks, and which of them each row of :func:`_others` gives behind the scores ``first``."""
    rows, _, _ = _others(candidates - len(first))
    found = marked(np.hstack([np.tile(first, (len(rows), 1)), rows]), np.full(len(rows), marks))
    _, one_of_each, which = np.unique(found @ (1 << np.arange(candidates)), return_index=True, return_inverse=True)
    return found[one_of_each], which
