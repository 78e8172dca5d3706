"""Estimates what a tenant learns from a group, a question ("would it fit?") and a placement of the same replicas.

All three run the same rounds, so the coordinator and the committee see the same (:mod:`bench.leakage.bulk`). They differ in what
the tenant is shown. Each time it can also list the rounds; the model takes their number to say how many nodes were filled.
"""

from dataclasses import dataclass
from typing import Literal

import numpy as np

from bench.leakage.bulk import DRAWS
from bench.leakage.model import Cluster, Watcher
from bench.packing.load import Floats, Ints
from bench.packing.replicas import room
from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL


@dataclass(frozen=True, kw_only=True)
class Search:
    """Says what a tenant sees of one search for places, which fills nodes in the order of their levels."""

    replicas: int
    of: Literal["placement", "group", "question"]
    """A placement shows the nodes. A group shows them if all replicas start. A question shows how many there is room for."""
    apart: bool = False
    """True for anti-affinity: no node takes a second replica."""
    candidates: int = 16
    own_demand: bool = True

    def channel(self, cluster: Cluster, asked: tuple[float, float]) -> Floats:
        """(outcomes, steps, steps): how likely each is, by what the target has free."""
        rng, demand, most = np.random.default_rng(1), np.array(asked, np.int64)[:, None], 1 if self.apart else self.replicas
        nodes = rng.integers(0, len(cluster.left_over), (DRAWS, self.candidates))
        scores, lots = cluster.levels(cluster.tables, asked)[nodes], rng.random(nodes.shape)
        fitting = np.clip(room(cluster.free.astype(np.int64), demand), 1, most)[nodes]
        levels, mine = cluster.levels(cluster.grid, asked), np.clip(room(cluster.middles.astype(np.int64), demand), 1, most)
        cases, which = np.unique(np.stack([levels, mine * (levels < INFEASIBLE_LEVEL)]), axis=1, return_inverse=True)
        likely = []
        for scores[:, 0], fitting[:, 0] in cases.T:
            seen = self.seen(self.taken(scores, fitting, lots))
            likely.append(np.bincount(seen, minlength=(self.replicas + 1) ** 3) / DRAWS)
        found: Floats = np.stack(likely, axis=1)[self._possible()][:, which.ravel()].reshape(-1, cluster.steps, cluster.steps)
        return found

    def taken(self, scores: Ints, fitting: Ints, lots: Floats) -> Ints:
        """[D, N]: how many replicas each node takes."""
        order = np.argsort(scores + lots, axis=1)
        rooms = np.take_along_axis(fitting * (scores < INFEASIBLE_LEVEL), order, axis=1)
        taken = np.empty_like(rooms)
        np.put_along_axis(taken, order, np.clip(self.replicas - rooms.cumsum(axis=1) + rooms, 0, rooms), axis=1)
        return taken

    def seen(self, taken: Ints) -> Ints:
        """[D]: the outcome as one number. It is made of the places found, the nodes filled, and the target's replicas."""
        places, filled, target = taken.sum(axis=1), (taken > 0).sum(axis=1), taken[:, 0]
        if self.of == "group":
            places, target = (np.where(places == self.replicas, one, 0) for one in (places, target))
        found: Ints = np.ravel_multi_index((places, filled, target * (self.of != "question")), (self.replicas + 1,) * 3)
        return found

    def _possible(self) -> Ints:
        """Returns the outcomes that can come, so that the channel has no rows for the many others."""
        places, filled, target = np.indices((self.replicas + 1,) * 3).reshape(3, -1)
        if self.apart:
            can = (target <= np.minimum(1, places)) & ((filled == places) | (places == 0))
        else:
            can = (target <= places) & ((filled <= places) | (places == 0))
        return np.flatnonzero(can)


@dataclass(frozen=True)
class Repeated:
    """The party watches a group that waits: every search asks for the size of the first."""

    watcher: Watcher
    own_demand: bool = True

    def channel(self, cluster: Cluster, asked: tuple[float, float]) -> Floats:
        return self.watcher.channel(cluster, asked)
