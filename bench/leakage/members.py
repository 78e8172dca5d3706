"""Computes what a tenant learns from an exact `top` if it sits on the committee, and so knows the candidates' places.

The marked nodes follow each other among the best. So a node between them is not among the best, and one before them less likely.
"""

from dataclasses import dataclass
from functools import cache
from itertools import product
from math import comb

import numpy as np

from bench.leakage.sealed import SCORES, Offered, chances_of
from bench.packing.load import Floats
from veil.secrecy.fhe.circuits.spec import SKIPPED_MAX

KINDS = (4, 16)
"""Outcomes that say nearly the same are merged: into so many kinds where the target is marked, and where it is not."""


@dataclass(frozen=True, kw_only=True)
class KnownPlaces(Offered):
    """The party sees the marked nodes, and knows every candidate's place in the circuit."""

    def told(self, others: Floats) -> Floats:
        few, *full = self.unmerged(others)
        return np.hstack([few, *map(_merged, full, KINDS)])

    def unmerged(self, others: Floats) -> list[Floats]:
        """(levels + 1, outcomes) each: where fewer fit than were asked for, where the target is marked, and where it is not."""
        chances = chances_of(others, self.candidates - 1)
        results = [self.results((target,), chances) for target in SCORES]
        cases = np.stack([np.bincount(2 * best.sum(axis=1) + best[:, 0], of, 2 * self.candidates + 2) for best, of in results])
        few, enough = np.hsplit(cases.astype(np.float64), [2 * self.marks])
        told = np.tensordot(enough, _outcomes(self.candidates, self.marks), 1)
        return [few, told[:, 0], told[:, 1:].reshape(len(SCORES), -1)]


@cache
def _outcomes(candidates: int, marks: int) -> Floats:
    """(cases, 4, gaps): how likely the target is marked, or before, between or after the marks, with so many nodes there.

    A case is how many nodes are among the best, from ``marks`` on, and whether the target is.
    """
    rest = candidates - marks
    gaps = [(before, between, rest - before - between) for before in range(rest + 1) for between in range(rest - before + 1)]
    ways = np.zeros((rest + 1, 2, 4, len(gaps)))
    for spare, drawn, (gap, (before, between, after)) in product(range(rest + 1), range(SKIPPED_MAX + 1), enumerate(gaps)):
        early, late = min(drawn, spare), max(spare - drawn, 0)
        sets = comb(before, early) * comb(between + marks - 2, between) * comb(after, late)
        ways[spare, :, :, gap] += sets * np.array([[0, before - early, between, after - late], [marks, early, 0, late]])
    likely: Floats = ways / np.maximum(ways.sum(axis=(2, 3), keepdims=True), 1)
    return likely.reshape(-1, 4, len(gaps))


def _merged(told: Floats, kinds: int) -> Floats:
    """Sorts outcomes into kinds by the mean level that each suggests."""
    level = np.array(SCORES) @ (told + 1e-300) / (told + 1e-300).sum(axis=0)
    possible = level[told.sum(axis=0) >= 1e-4 * told.max()]
    kind = np.digitize(level, np.linspace(possible.min(), possible.max(), kinds + 1)[1:-1])
    return np.stack([np.bincount(kind, row, kinds) for row in told]).astype(np.float64)
