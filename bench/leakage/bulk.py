"""Estimates what one workload of several replicas reveals, over all the decisions that it takes.

`BinPack` offers all replicas that are left to one node, and the rest to the next. So the owner learns how many replicas the
target took, of how many, and in which decision. The model counts that. It leaves out what happens after the target's turn, and
decisions on optimistic tables. The other nodes stay the same from one decision to the next.
"""

from dataclasses import dataclass
from typing import Literal

import numpy as np

from bench.leakage.model import Cluster, Watcher, entropy
from bench.packing.follow_ups import FollowUps
from bench.packing.load import Floats, Ints
from bench.packing.replicas import by_marks, by_order, fill, room
from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL
from veil.secrecy.placement.rules.policies import APART, FILL

DRAWS = 2000
"""Sets of other nodes, each with the lot by which ties are broken."""

DECISIONS_APART, MARKS_APART = 3, 4
"""The model tells so many decisions of a workload apart, and so many sizes of the first decision's set of marks."""

ALL_PLACED, SOME_LEFT, ONLY_MARKED, _TURNS = range(4)
"""What became of a target without an offer. ``_TURNS + left - 1`` says that it was offered ``left`` replicas."""


@dataclass(frozen=True, kw_only=True)
class Replicas:
    """Says what a party sees while the replicas of one workload are placed."""

    replicas: int
    sees: Literal["offers", "marks", "order"] = "offers"
    """The nodes with an offer, also all marked nodes, or the offers of an epoch that orders all nodes in one decision."""
    apart: bool = False
    """True for anti-affinity: no node takes a second replica."""
    exact: bool = True
    """False for keys that mark all nodes that tie."""
    candidates: int = 16
    own_demand: bool = True

    def channel(self, cluster: Cluster, asked: tuple[float, float]) -> Floats:
        """(outcomes, steps, steps): how likely each is, by what the target has free."""
        rng, demand = np.random.default_rng(1), np.array(asked, np.int64)[:, None]
        nodes = rng.integers(0, len(cluster.left_over), (DRAWS, self.candidates))
        scores, fitting = cluster.levels(cluster.tables, asked)[nodes], room(cluster.free.astype(np.int64), demand)[nodes]
        lots = rng.random(nodes.shape)
        fitting[:, 0] = self.replicas
        turns = []
        for score in range(INFEASIBLE_LEVEL + 1):
            scores[:, 0] = score
            turns.append(self._likely(*self.turns(scores, fitting, lots)))
        likely = np.stack(turns, axis=-1)[..., cluster.levels(cluster.grid, asked)]
        mine = room(cluster.middles.astype(np.int64), demand)
        outcomes = [likely[:, turn] for turn in range(_TURNS)]
        for left in range(1, self.replicas + 1):
            outcomes += [
                likely[:, _TURNS + left - 1] * (np.clip(mine, 1, 1 if self.apart else left) == took)
                for took in range(1, left + 1)
            ]
        found: Floats = np.concatenate(outcomes).reshape(-1, cluster.steps, cluster.steps)
        return found

    def turns(self, scores: Ints, fitting: Ints, lots: Floats) -> tuple[Ints, Ints, Ints]:
        """Places the workload on each row of nodes [D, N], up to the turn of the target, which has the first column.

        Returns [D] each: what became of the target, in which decision (from 0), and how many nodes the first decision marked.
        """
        draws = len(scores)
        held, left = np.zeros(scores.shape, np.int64), np.full(draws, self.replicas)
        turn, last, first = np.full(draws, ALL_PLACED), np.zeros(draws, np.int64), np.zeros(draws, np.int64)
        follow_ups = FollowUps(APART if self.apart else FILL, candidates=self.candidates, count=draws)
        fitting = np.clip(fitting, 1, 1 if self.apart else None)
        going, decision = np.arange(draws), 0
        while len(going):
            marks, told = follow_ups.marks(going, left[going]), np.where(held[going] > 0, INFEASIBLE_LEVEL, scores[going])
            keys = by_order(told, lots[going]) if self.sees == "order" else by_marks(told, marks, lots[going], exact=self.exact)
            shown = np.isfinite(keys).sum(axis=1)
            taken, offered = fill(keys, fitting[going], left[going])
            held[going] += taken
            left[going] -= taken.sum(axis=1)
            cases = [offered[:, 0] > 0, shown == 0, np.isfinite(keys[:, 0]) & (self.sees == "marks")]
            turn[going] = np.select(cases, [_TURNS + offered[:, 0] - 1, SOME_LEFT, ONLY_MARKED], turn[going])
            last[going] = decision
            if decision == 0:
                first = shown
            on = (left[going] > 0) & ~cases[0] & ~cases[1]
            follow_ups.note(going[on], marks[on], shown[on], taken[on], offered[on])
            going, decision = going[on], decision + 1
        return turn, last, first

    def _likely(self, turn: Ints, decision: Ints, first: Ints) -> Floats:
        """(what else is seen, turns): how often each came about."""
        sizes = MARKS_APART if self.sees == "marks" else 1
        counts = np.zeros((DECISIONS_APART, sizes, _TURNS + self.replicas))
        np.add.at(counts, (np.minimum(decision, DECISIONS_APART - 1), np.clip(first, 1, sizes) - 1, turn), 1 / len(turn))
        return counts.reshape(-1, _TURNS + self.replicas)


def bulk(cluster: Cluster, watcher: Watcher, *, every: int = 1) -> tuple[float, float]:
    """Returns the bits of one node's free cpu and memory that one workload reveals, each with the size that reveals most.

    A short run tries only ``every`` so many of the sizes.
    """
    found = []
    for asked in cluster.questions()[::every]:
        joint = watcher.channel(cluster, asked) * cluster.prior
        found.append([_information(joint.sum(axis=2)), _information(joint.sum(axis=1))])
    cpu, memory = np.max(found, axis=0)
    return float(cpu), float(memory)


def _information(joint: Floats) -> float:
    """Returns the mutual information of rows and columns."""
    return float(entropy(joint.sum(axis=0)) + entropy(joint.sum(axis=1)) - entropy(joint.ravel()))
