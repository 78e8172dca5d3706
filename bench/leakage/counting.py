"""Computes what a coordinator sees that offers all replicas of a round to every marked node, and counts what each accepts."""

from dataclasses import dataclass

import numpy as np

from bench.leakage.model import Cluster
from bench.leakage.sealed import Offered
from bench.packing.load import Floats
from veil.model.wire.placement.rounds import REPLICAS_PER_ROUND_MAX
from veil.secrecy.placement.rules.mark_counts import share_of

POINTS = 5
"""How many points of each step of a resource are tried, so that a step does not give one sharp count."""

LAST_STEP = 1.4
"""How far the last step, which has no upper edge, is taken to reach."""


@dataclass(frozen=True, kw_only=True)
class Counting(Offered):
    """The party learns how many replicas fit on a marked node, up to the node's share of the round unless ``limited`` is off."""

    seen: int = 16
    limited: bool = True
    replicas: int = REPLICAS_PER_ROUND_MAX

    def channel(self, cluster: Cluster, asked: tuple[float, float]) -> Floats:
        """Returns the outcomes: the target is marked and accepts each number of replicas, or it is unmarked.

        An unmarked target does not fit if fewer nodes are marked than were asked for, so that is an outcome of its own.
        """
        seen = np.split(super().channel(cluster, asked), [self.candidates, self.candidates + self.marks])
        marked, *unmarked = (outcomes.sum(axis=0) for outcomes in seen)
        most = share_of(self.replicas, self.marks if self.limited else 1)
        inside = (np.arange(POINTS) + 0.5) / POINTS
        points = [edges[:, None] + np.diff(edges, append=edges[-1] * LAST_STEP)[:, None] * inside for edges in cluster.edges]
        cpu, memory = (one // size for one, size in zip(points, asked, strict=True))
        accepted = np.minimum(np.minimum(cpu[:, None, :, None], memory[None, :, None, :]), most)
        return np.stack([*(marked * (accepted == count).mean(axis=(2, 3)) for count in range(most + 1)), *unmarked])
