"""Places workloads of several replicas under `BinPack`, decision by decision, and counts the decisions.

A decision names nodes in an order. The coordinator offers all replicas that are left to the first, the rest to the second, and so
on. A decision that leaves replicas is followed by another. When no node is named, the decisions go on with optimistic tables,
until these name none either. A node that refused is not named again.
"""

from dataclasses import dataclass
from typing import Literal

import numpy as np

from bench.packing.follow_ups import FollowUps
from bench.packing.load import Floats, History, Ints
from bench.packing.marks import marked
from bench.packing.policies import Bools, Encoded, Exact
from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL, default_encoding
from veil.secrecy.placement.rules.decision import shown_max
from veil.secrecy.placement.rules.policies import FILL

Naming = Literal["best-fit", "order", "marks"]
"""A decision orders all nodes with room by exact figures, or by their levels as `pairs` and `rank` do, or marks some."""


@dataclass(frozen=True, slots=True)
class Placed:
    """Holds what a history came to after its warm-up."""

    accepted: Floats
    """[L]: the demand that found a place, as a part of what was offered."""
    decisions: Ints
    """For each workload of which all replicas found a place: the decisions that it took."""


def simulate_replicas(history: History, naming: Naming, seed: int) -> Placed:
    """Places every workload of ``history`` with the profile `default`. Replicas without a place go away, and the others stay."""
    coordinator = _Coordinator(history, naming, seed)
    _, jobs, lanes = history.demand.shape
    free = history.capacity.copy()
    held = np.zeros((jobs, lanes, free.shape[2]), np.int8)
    spent = np.zeros((jobs, lanes), np.int64)
    for step in range(jobs):
        gone = slice(history.gone_from[step], history.gone_from[step + 1])
        lane, job = history.gone_lane[gone], history.gone_job[gone]
        for one, demand in zip(free, history.demand, strict=True):
            np.add.at(one, lane, held[job, lane] * demand[job, lane, None])
        held[step], spent[step] = coordinator.place(step, free)
    placed = held.sum(axis=2)
    accepted = (history.weight * placed).sum(axis=0) / (history.weight.sum(axis=0) * history.replicas)
    return Placed(accepted, spent[(history.weight > 0) & (placed == history.replicas)])


class _Coordinator:
    """Places the workloads of all lanes side by side."""

    def __init__(self, history: History, naming: Naming, seed: int) -> None:
        self._history = history
        self._naming = naming
        self._exact = Exact(history, "best-fit", seed)
        self._encoded = Encoded(history, default_encoding(), seed, fallback=True)
        self._rng = np.random.default_rng([seed, 2])

    def place(self, step: int, free: Ints) -> tuple[Ints, Ints]:
        """Takes one workload's replicas out of ``free``; returns how many each node took [L, N], and the decisions [L]."""
        _, lanes, nodes = free.shape
        demand = self._history.demand[:, step, :, None]
        held, refused = np.zeros((lanes, nodes), np.int64), np.zeros((lanes, nodes), bool)
        left, spent, optimistic = np.full(lanes, self._history.replicas), np.zeros(lanes, np.int64), np.zeros(lanes, bool)
        follow_ups, rows = FollowUps(FILL, candidates=nodes, count=lanes), np.arange(lanes)
        while len(rows):
            marks = follow_ups.marks(rows, left[rows])
            keys = self._keys(step, np.where(refused, 0, free), optimistic, rows, marks)
            shown = np.isfinite(keys).sum(axis=1)
            taken, offered = fill(keys, room(free[:, rows], demand[:, rows]), left[rows])
            follow_ups.note(rows, marks, shown, taken, offered)
            free[:, rows] -= taken * demand[:, rows]
            held[rows] += taken
            left[rows] -= taken.sum(axis=1)
            refused[rows] |= taken < offered
            spent[rows] += 1
            given_up = optimistic[rows] & (shown == 0)
            optimistic[rows] |= shown == 0
            rows = rows[(left[rows] > 0) & ~given_up]
        return held, spent

    def _keys(self, step: int, free: Ints, optimistic: Bools, rows: Ints, marks: Ints) -> Floats:
        """[rows, N]: the node with the least key gets the first offer, and one with infinity none."""
        if self._naming == "best-fit":
            return self._exact.keys(step, free)[rows]
        scores = self._encoded.scores_by(step, free, optimistic)[rows]
        lots = self._rng.random(scores.shape)
        return by_marks(scores, marks, lots) if self._naming == "marks" else by_order(scores, lots)


def by_marks(scores: Ints, marks: Ints, lots: Floats, *, exact: bool = True) -> Floats:
    """Returns keys that name the marked nodes in the order of a lot, which also breaks the ties of ``exact`` marks."""
    keys = np.where(marked(scores, marks), lots, np.inf)
    return np.where(keys.argsort(axis=1).argsort(axis=1) < marks[:, None], keys, np.inf) if exact else keys


def by_order(scores: Ints, lots: Floats) -> Floats:
    """Returns keys that name all nodes with room, by their levels and then by lot."""
    return np.where(scores < INFEASIBLE_LEVEL, scores + lots, np.inf)


def room(free: Ints, demand: Ints) -> Ints:
    """Returns how many replicas each node has room for. Resources are on the first axis."""
    fitting: Ints = np.where(demand > 0, free // np.maximum(demand, 1), np.iinfo(np.int32).max).min(axis=0)
    return fitting


def fill(keys: Floats, fitting: Ints, left: Ints) -> tuple[Ints, Ints]:
    """[D, N] each: the replicas that each node takes and is offered, when ``left`` [D] go down the order of ``keys``."""
    order = np.argsort(keys, axis=1)
    most = np.array([shown_max(count) for count in range(left.max() + 1)])[left]
    asked = np.isfinite(np.take_along_axis(keys, order, axis=1)) & (np.arange(keys.shape[1]) < most[:, None])
    rooms = np.take_along_axis(fitting, order, axis=1) * asked
    offered = np.empty_like(rooms)
    np.put_along_axis(offered, order, np.maximum(left[:, None] - rooms.cumsum(axis=1) + rooms, 0) * asked, axis=1)
    return np.minimum(offered, fitting), offered
