"""What the defences cost: demand that finds no place any more, on the clusters of the packing simulation."""

import numpy as np
from msgspec import structs

from bench.leakage.model import LEVELS
from bench.packing.__main__ import BASELINE, POLICIES, Make, measure
from bench.packing.load import history
from bench.packing.policies import Encoded
from veil.secrecy.fhe.encoding import CELLED, default_encoding
from veil.secrecy.fhe.levels import Scale


def price(*, seeds: range, nodes: int, jobs: int = 3000) -> dict[str, tuple[float, float]]:
    """Percent of accepted demand that is lost against exact best-fit: the mean of all mixes, and the worst mix."""
    past = history(seeds=seeds, nodes=nodes, jobs=jobs, resources=CELLED)
    policies: dict[str, Make] = {BASELINE: POLICIES[BASELINE]} | {name: _levels(scale) for name, scale in LEVELS.items()}
    found = measure(past, seeds.start, policies)
    losses = {name: [one.mean_pct for one in mixes.values()] for name, mixes in found.items() if name != BASELINE}
    return {name: (float(np.mean(one)), max(one)) for name, one in losses.items()}


def _levels(scale: Scale) -> Make:
    encoding = structs.replace(default_encoding(), levels=scale)
    return lambda past, seed: Encoded(past, encoding, seed, fallback=True)
