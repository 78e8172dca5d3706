"""What one workload of several replicas tells: how many of them a node took. `BinPack` offers them to a node until it refuses."""

import numpy as np

from bench.leakage.model import Cluster, entropy
from bench.packing.load import Floats, Ints
from veil.fhe.encoding import INFEASIBLE_LEVEL

DRAWS = 3000
"""Sets of other nodes, and orders by which ties are broken."""


def bulk(cluster: Cluster, about: int, *, replicas: int, candidates: int = 16) -> float:
    """Bits of one node's free cpu (0) or memory (1) from one round, with the size that tells most."""
    rng = np.random.default_rng(1)
    others = rng.integers(0, len(cluster.left_over), (DRAWS, candidates - 1))
    lots, own_lot = rng.random(others.shape), rng.random((DRAWS, 1))
    found = []
    for asked in cluster.questions():
        levels = cluster.levels(cluster.tables, asked)
        room = np.where(levels < INFEASIBLE_LEVEL, _fitting(cluster.free, asked, replicas), 0)
        left = np.zeros((INFEASIBLE_LEVEL, replicas + 1))
        for level in range(INFEASIBLE_LEVEL):
            ahead = np.where(levels[others] + lots < level + own_lot, room[others], 0).sum(axis=1)
            left[level] = np.bincount(np.maximum(replicas - ahead, 0), minlength=replicas + 1) / DRAWS
        found.append(_told(cluster, asked, left, about))
    return max(found)


def _fitting(free: Floats, asked: tuple[float, float], replicas: int) -> Ints:
    """How many of the replicas each node has room for."""
    fitting: Ints = np.minimum((free // np.array(asked)[:, None]).min(axis=0), replicas).astype(np.int64)
    return fitting


def _told(cluster: Cluster, asked: tuple[float, float], left: Floats, about: int) -> float:
    """``left``: by the target's level, how likely so many replicas are left when it is its turn."""
    level, room = cluster.levels(cluster.grid, asked), _fitting(cluster.middles, asked, left.shape[1] - 1)
    at_least = np.cumsum(left[:, ::-1], axis=1)[:, ::-1]
    takes = np.zeros((len(level), left.shape[1]))
    for count in range(left.shape[1]):
        for one in range(INFEASIBLE_LEVEL):
            mine = level == one
            takes[mine, count] = np.select(
                [room[mine] > count, room[mine] == count], [left[one, count], at_least[one, count]], 0.0
            )
    takes[level == INFEASIBLE_LEVEL, 0] = 1
    joint = np.einsum("xyo,xy->o" + "xy"[about], takes.reshape(cluster.steps, cluster.steps, -1), cluster.prior)
    weight = joint.sum(axis=1)
    after = (weight * entropy(joint / np.maximum(weight, 1e-30)[:, None])).sum()
    return float(entropy(joint.sum(axis=0)) - after)
