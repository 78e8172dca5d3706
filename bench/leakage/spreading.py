"""Estimates what a workload reveals that wants one replica in each organisation.

A decision asks for one mark for each replica that is left. The coordinator offers a replica to one marked node of each
organisation; a node of any but the largest has to be among the first of the lot for that. The next decision leaves out the
organisations that have theirs, if enough nodes are left. Otherwise it asks all again, for offers to the largest
organisations alone. With an organisation for each node, this is anti-affinity, where nobody is left out.
"""

from dataclasses import dataclass
from typing import Literal

import numpy as np

from bench.leakage.bulk import DRAWS, MARKS_APART
from bench.leakage.model import Cluster
from bench.packing.follow_ups import FollowUps
from bench.packing.load import Floats, Ints
from bench.packing.replicas import by_marks
from veil.model.wire.policy import MIN_CANDIDATES
from veil.secrecy.fhe.circuits.spec import MARKS_MAX
from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL
from veil.secrecy.placement.rules.policies import APART

NOTHING, NEIGHBOUR, TARGET = range(3)
"""Which node of the target's organisation got a replica."""

EACH_NODE = (1,) * 16


@dataclass(frozen=True, kw_only=True)
class Spreading:
    """Says what a party sees while the replicas of one workload are spread."""

    replicas: int
    organisations: tuple[int, ...]
    """How many nodes each has. The target belongs to the first."""
    sees: Literal["offers", "marks"] = "offers"
    own_demand: bool = True

    def channel(self, cluster: Cluster, asked: tuple[float, float]) -> Floats:
        """(outcomes, steps, steps): how likely each is, by what the target has free."""
        rng = np.random.default_rng(1)
        nodes = rng.integers(0, len(cluster.left_over), (DRAWS, sum(self.organisations)))
        scores, lots = cluster.levels(cluster.tables, asked)[nodes], rng.random(nodes.shape)
        shape = (3, self.replicas, *((2, MARKS_APART) if self.sees == "marks" else (self.replicas + 1,)))
        likely = []
        for scores[:, 0] in range(INFEASIBLE_LEVEL + 1):
            got, when, count, *marks = self.placed(scores, lots)
            outcomes = np.ravel_multi_index((got, when, *(marks if self.sees == "marks" else [count])), shape, mode="clip")
            likely.append(np.bincount(outcomes, minlength=np.prod(shape)) / DRAWS)
        found: Floats = np.stack(likely, axis=1)[:, cluster.levels(cluster.grid, asked)]
        return found.reshape(-1, cluster.steps, cluster.steps)

    def placed(self, scores: Ints, lots: Floats) -> tuple[Ints, Ints, Ints, Ints, Ints]:
        """Places the workload on each row of nodes [D, N]. The target has the first column.

        Returns [D] each: who in the target's organisation got a replica, in which decision, and how many replicas were placed;
        then, for a coordinator, whether the target was ever marked, and how many more than one node the first decision marked.
        """
        draws, width = scores.shape
        of = np.repeat(np.arange(len(self.organisations)), self.organisations)
        served = np.zeros((draws, len(self.organisations)), bool)
        got, when, was_marked, first = np.zeros((4, draws), np.int64)
        follow_ups, going = FollowUps(APART, candidates=width, count=draws), np.arange(draws)
        rng, largest = np.random.default_rng(2), np.array(self.organisations) == max(self.organisations)
        fewest = MIN_CANDIDATES if max(self.organisations) > 1 else 0
        for decision in range(self.replicas + MARKS_MAX):
            left = self.replicas - served[going].sum(axis=1)
            marks = follow_ups.marks(going, left)
            out = served[going][:, of]
            narrows = (~out).sum(axis=1, keepdims=True) >= fewest
            told = np.where(out & narrows, INFEASIBLE_LEVEL, scores[going])
            keys = by_marks(told, marks, rng.random(told.shape) if decision else lots)
            shown, taken = np.isfinite(keys), self.offered(np.where(out | ~(narrows | largest[of]), np.inf, keys), left)
            rows, columns = np.nonzero(taken)
            served[going[rows], of[columns]] = True
            now = taken[:, : self.organisations[0]].any(axis=1)
            got[going[now]], when[going[now]] = np.where(taken[now, 0], TARGET, NEIGHBOUR), decision
            was_marked[going] |= shown[:, 0]
            first = first if decision else shown.sum(axis=1) - 1
            may_ask = ((~served[going][:, of]).sum(axis=1) >= fewest) | (largest & ~served[going]).any(axis=1)
            on = shown.any(axis=1) & (taken.sum(axis=1) < left) & may_ask
            follow_ups.note(going[on], marks[on], shown[on].sum(axis=1), taken[on], taken[on])
            if not len(going := going[on]):
                break
        return got, when, served.sum(axis=1), was_marked, first

    def offered(self, keys: Floats, left: Ints) -> Ints:
        """[D, N]: 1 for the first marked node of each organisation, in the order of the lot, while replicas are left."""
        sizes = np.repeat(self.organisations, self.organisations)
        is_late = keys.argsort(axis=1).argsort(axis=1) >= left[:, None]
        keys = np.where(is_late & (sizes < max(self.organisations)), np.inf, keys)
        starts = np.cumsum((0, *self.organisations[:-1]))
        is_first = keys == np.repeat(np.minimum.reduceat(keys, starts, axis=1), self.organisations, axis=1)
        keys = np.where(is_first, keys, np.inf)
        found: Ints = (np.isfinite(keys) & (keys.argsort(axis=1).argsort(axis=1) < left[:, None])).astype(np.int64)
        return found
