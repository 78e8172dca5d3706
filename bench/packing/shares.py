"""Measures the price of a fixed share: the demand that finds a place, by what organisations lend each other.

All nodes are alike. One organisation at a time has a campaign, with three times the demand of each other one. A workload tries
its organisation's nodes first, by the profile ``default``. A node with a share is two nodes here: the owner's, and the guests'.
Replicas have up to 16 cores and 160 GiB. So among nodes of 32 cores and 128 GiB, some fit into neither half.
"""

from dataclasses import replace

import numpy as np

from bench.packing.load import Floats, History, Ints, history
from bench.packing.policies import Bools, Encoded
from bench.packing.sim import simulate
from veil.secrecy.fhe.encoding import CELLED, INFEASIBLE_LEVEL, default_encoding

CAMPAIGN_TIMES = 3
CAMPAIGN_JOBS = 250

CLUSTERS = ((3, 128, 0.5), (3, 128, 0.8), (8, 128, 0.5), (3, 32, 0.5))
"""Organisations, the cores of each one's node, and the demand as a part of the cluster."""

ALIKE_CORES = 32

ALONE, FREE, HALF = "nothing", "whatever is free", "a fixed half"


class OwnFirst:
    """Tries the nodes ``own`` and then the nodes ``borrowed``; both are [A, N]."""

    def __init__(self, past: History, seed: int, own: Bools, borrowed: Bools) -> None:
        self._encoded = Encoded(past, default_encoding(), seed, rounding="up")
        self._later = np.where(own, 0, np.where(borrowed, INFEASIBLE_LEVEL + 1, np.inf))

    def keys(self, step: int, free: Ints) -> Floats:
        keys: Floats = self._encoded.keys(step, free) + self._later[step]
        return keys


def work_done_pct(organisations: int, cores: int, load: float, *, seeds: range, jobs: int) -> dict[str, float]:
    """Returns the accepted demand by what is lent, as the mean of all mixes."""
    times = cores // ALIKE_CORES
    whole = history(seeds=seeds, nodes=organisations, jobs=jobs, resources=CELLED, alike=True, loads=(load * times,))
    whole = replace(whole, capacity=whole.capacity * times)
    lots = np.random.default_rng(seeds.start).integers(organisations + CAMPAIGN_TIMES - 1, size=jobs)
    askers = np.where(lots < organisations, lots, np.arange(jobs) // CAMPAIGN_JOBS % organisations)
    own = askers[:, None] == np.arange(organisations)
    none, halves = np.zeros_like(own), replace(whole, capacity=np.tile(whole.capacity // 2, 2))
    rules = {ALONE: (whole, own, none), FREE: (whole, own, ~own), HALF: (halves, np.hstack([own, none]), np.hstack([none, ~own]))}
    return {
        name: 100 * float(simulate(past, OwnFirst(past, seeds.start, first, then)).accepted.mean())
        for name, (past, first, then) in rules.items()
    }


def measure_shares(*, seeds: range, jobs: int) -> dict[str, dict[str, float]]:
    """Returns the work done in each of CLUSTERS, and the price of a share in points."""
    rows = {}
    for organisations, cores, load in CLUSTERS:
        done = work_done_pct(organisations, cores, load, seeds=seeds, jobs=jobs)
        rows[f"{organisations} nodes of {cores} cores, demand {load:.0%}"] = done | {"price": done[FREE] - done[HALF]}
    return rows


def shares_table(rows: dict[str, dict[str, float]]) -> str:
    lines = [f"| work done, %, if each lends | {ALONE} | {FREE} | {HALF} | price |", "|---" * 5 + "|"]
    lines += [f"| {name} | " + " | ".join(f"{value:.1f}" for value in row.values()) + " |" for name, row in rows.items()]
    return "\n".join(lines)
