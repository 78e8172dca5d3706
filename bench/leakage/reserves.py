"""Computes what the worst party knows of a node's free memory in the long run, with and without a secret reserve.

Answers depend only on what the node offers. The party also knows the node's size and its setting, so free memory is what is
offered plus a uniform amount. What the party knows is the entropy of a cluster without reserves, less what is still hidden.
"""

from dataclasses import dataclass
from itertools import islice
from typing import Any

import numpy as np

from bench.leakage.counting import Counting
from bench.leakage.model import MEMORY, Cluster, Watcher, entropy, inquiries
from bench.packing.load import Floats
from veil.base.settings.node import RESERVE_PROPOSED_PERCENT

PERCENTS = (5, RESERVE_PROPOSED_PERCENT, 20)
WORKLOADS = (0, 1, 2, 3, 4, 6, 8, 24, 100, 1000)
SHOWN = (8, 24, 1000)

UNBOUND = Counting(marks=16, limited=False)
"""This coordinator binds nothing, and offers 32 replicas that fill nodes to one node after the other, in a round each.

Where ties are marked, one round does the same if all nodes name the same cost.
"""

STRONGEST = (Counting(marks=16), UNBOUND)
"""These parties count what each marked node accepts. The first sees what any tenant sees of 32 replicas that are spread."""

GAIN_MIN_BITS = 1e-4
"""A party stops asking when its best question promises less."""


@dataclass(frozen=True, kw_only=True)
class ReserveFigures:
    """Holds gain and price of one setting."""

    known_bits: dict[int, float]
    """By the number of workloads."""
    hidden_for_good_bits: float
    """What is hidden from a party that knows the offered memory to the byte."""
    less_placed_pct: float


def measure_reserves(plain: Cluster, *, seeds: range, targets: int) -> dict[int, ReserveFigures]:
    """Returns the figures by percent. ``plain`` is the cluster of the same seeds without reserves."""
    clusters = {0: plain} | {one: Cluster.simulated(seeds=seeds, jobs=3000, reserve_percent=one) for one in PERCENTS}
    found = {}
    for percent, cluster in clusters.items():
        least = np.min([hidden(cluster, percent, party, targets) for party in STRONGEST], axis=0)
        found[percent] = ReserveFigures(
            known_bits=dict(zip(WORKLOADS, (plain.entropy(MEMORY) - least).tolist(), strict=True)),
            hidden_for_good_bits=hidden_for_good(cluster, percent),
            less_placed_pct=100 * (1 - cluster.placed / plain.placed),
        )
    return found


def hidden_for_good(cluster: Cluster, percent: int) -> float:
    return abs(float(entropy(_really_free(cluster, percent)).mean()))


def hidden(cluster: Cluster, percent: int, party: Watcher, targets: int) -> Floats:
    """Returns the mean bits of free memory that are hidden after each number of WORKLOADS."""
    sizes, size = np.unique(cluster.memory_sizes, return_inverse=True)
    behind = np.zeros((cluster.steps, len(sizes), cluster.steps))
    np.add.at(behind, (cluster.place[MEMORY], size), _really_free(cluster, percent))
    behind /= np.maximum(behind.sum(axis=(1, 2), keepdims=True), 1)

    def left(belief: Floats) -> float:
        by_size = np.tensordot(belief.sum(axis=0), behind, 1)
        return float(entropy(by_size.ravel()) - entropy(by_size.sum(axis=1)))

    bits = np.full((targets, WORKLOADS[-1] + 1), left(cluster.prior))
    for run, answers in enumerate(inquiries(cluster, party, MEMORY, targets=targets)):
        for count, (gain, belief) in enumerate(islice(answers, WORKLOADS[-1]), 1):
            bits[run, count:] = left(belief)
            if gain < GAIN_MIN_BITS:
                break
    means: Floats = bits[:, list(WORKLOADS)].mean(axis=0)
    return means


def _really_free(cluster: Cluster, percent: int) -> Floats:
    """(samples, steps): how likely each step of free memory is, given a node's size and what it offers."""
    widths = np.maximum(cluster.memory_sizes * percent / 100, 1)
    below: Floats = (cluster.edges[MEMORY][1:] - cluster.free[MEMORY][:, None]) / widths[:, None]
    return np.diff(below.clip(0, 1), prepend=0, append=1)


def summary(reserves: dict[int, ReserveFigures]) -> dict[str, Any]:
    """Returns the JSON. At its top stand the worst party without a reserve, and what the proposed reserve hides."""

    def worst(one: ReserveFigures) -> dict[str, float]:
        return {f"worst_after_{count}": one.known_bits[count] for count in SHOWN}

    return {
        **worst(reserves[0]),
        "hidden_for_good_bits": reserves[RESERVE_PROPOSED_PERCENT].hidden_for_good_bits,
        "by_reserve_percent": {percent: worst(one) | vars(one) for percent, one in reserves.items()},
    }


def table(reserves: dict[int, ReserveFigures]) -> str:
    heads = ["secret reserve", *(f"known after {count:,}" for count in SHOWN), "hidden for good", "less demand placed"]
    rows = [heads, ["---"] * len(heads)]
    for percent, one in reserves.items():
        bits = [*(one.known_bits[count] for count in SHOWN), one.hidden_for_good_bits]
        rows.append(
            [f"up to {percent} %" if percent else "none", *(f"{each:.1f}" for each in bits), f"{one.less_placed_pct:.1f} %"]
        )
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)
