"""Measures what the worst party learns of an owner's load, with the product's own rooms and tables.

That party is the whole committee together with all guests. It reads every table in clear, sees every acceptance, and knows the
guests' requests and all other owners' loads. So what it sees is a function of one owner's load, and it learns the entropy of
that function. The meter replays the same workloads under each of LOADS loads, and counts the histories that can be told apart.
"""

import hashlib
from collections import Counter, deque
from dataclasses import replace
from functools import lru_cache
from pathlib import Path
from types import SimpleNamespace
from typing import NamedTuple, cast

import numpy as np

from bench.leakage.model import entropy
from bench.packing.load import RESOURCES, workloads
from veil.base.types import Figures, Generation, ReplicaKey, SystemClock
from veil.host.agent.machine.capacity import MeasuredCapacity, part_of
from veil.model.store.rows import NodeRows
from veil.model.wire.objects import object_id
from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL, Table, default_encoding
from veil.secrecy.fhe.sizes import GIB
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.policies import NEVER, OWNER, LentShare, Traits
from veil.secrecy.placement.rules.rooms import Rooms

LOADS = 16
"""The loads are equally likely, so there are 4 bits to learn."""

WORKLOADS = 1000
CLUSTERS = (3, 16)
GUESTS_PER_NODE = 6
"""So many workloads fill a share. The oldest then ends for each new one."""

MACHINE = Figures(cpu_milli=32_000, memory_bytes=128 * GIB, disk_bytes=2048 * GIB, gpu_count=8)
HALF = part_of(MACHINE, 0.5)
SHARE, FREE = "a fixed share", "whatever is free"

_OWN, _GUEST = object_id("owner", "work"), object_id("guest", "work")
_ENCODING = default_encoding()


class Bits(NamedTuple):
    """Holds the mean over seeds, and its standard error."""

    mean: float
    error: float


class _Node:
    def __init__(self, share: Figures | None) -> None:
        self._load = 0.0
        self.capacity = MeasuredCapacity(
            SystemClock(),
            Path(),
            measure=lambda _: MACHINE,
            closed=lambda: self._load > 0.9,
            disk_taken=lambda: int(self._load * HALF.disk_bytes),
        )
        lent = LentShare(size=share) if share else None
        traits = Traits(share=lambda: lent, borrower=lambda workload: OWNER if workload == _OWN else "guest")
        local = SimpleNamespace(traits=traits, peer=b"", view=SimpleNamespace(nodes=NodeRows))
        self.rooms = Rooms(cast(Local, local), self.capacity)

    def load(self, part: float) -> None:
        """Lets the owner use so much of half the machine, with files on its disk and at last with pressure."""
        self._load = part
        self.capacity.restore(ReplicaKey(_OWN, Generation(1), 0), replace(part_of(HALF, part), disk_bytes=0))

    def table(self) -> Table:
        room = self.rooms.of_workload(_GUEST)
        return _table(room.free, NEVER if room.closed or room.full else None)


@lru_cache(maxsize=8 * WORKLOADS)
def _table(free: Figures, score: float | None) -> Table:
    return _ENCODING.table(free, score)


def _seen(share: Figures | None, count: int, demands: list[Figures], load: int) -> bytes:
    """Returns a digest of all that the party sees while the first node's owner follows the course ``load``."""
    nodes, seen, placed = [_Node(share) for _ in range(count)], hashlib.sha256(), deque[tuple[int, ReplicaKey]]()
    tables, course = np.stack([node.table() for node in nodes]), np.random.default_rng(load)
    for number, demand in enumerate(demands):
        if number % 50 == 0:
            nodes[0].load(course.random())
            tables[0] = nodes[0].table()
        levels, key = tables[:, list(_ENCODING.slots(demand))].sum(axis=1), ReplicaKey(_GUEST, Generation(1), number)
        winner = int(levels.argmin())
        accepts = bool(levels[winner] < INFEASIBLE_LEVEL) and nodes[winner].rooms.reserve(key, demand, float("inf"))
        seen.update(tables.tobytes() + bytes([winner, accepts]))
        placed.append((winner, key))
        tables[winner] = nodes[winner].table()
        if len(placed) > GUESTS_PER_NODE * count:
            holder, oldest = placed.popleft()
            nodes[holder].capacity.release(oldest)
            tables[holder] = nodes[holder].table()
    return seen.digest()


def owner_load_bits(share: Figures | None, nodes: int, *, seeds: range, count: int = WORKLOADS) -> Bits:
    """Returns what is known after ``count`` workloads, where all nodes lend ``share``, or for None whatever is free."""
    learnt = []
    for seed in seeds:
        sizes = workloads(np.random.default_rng(seed), "catalogue", count, len(RESOURCES))
        demands = [Figures(**dict(zip(RESOURCES, map(int, size), strict=True))) for size in sizes.T]
        histories = Counter(_seen(share, nodes, demands, seed * LOADS + load) for load in range(LOADS))
        learnt.append(abs(float(entropy(np.array(list(histories.values())) / LOADS))))
    return Bits(float(np.mean(learnt)), float(np.std(learnt, ddof=1) / np.sqrt(len(learnt))))


def measure_owner_load(seeds: range) -> dict[str, dict[int, Bits]]:
    """Returns the bits by what nodes lend, and by their number."""
    lent = {SHARE: HALF, FREE: None}
    return {name: {nodes: owner_load_bits(share, nodes, seeds=seeds) for nodes in CLUSTERS} for name, share in lent.items()}


def load_summary(measured: dict[str, dict[int, Bits]]) -> dict[str, object]:
    """Returns the JSON. At its top stands the worse of the clusters with shares."""
    worst = max(measured[SHARE].values())
    by_lending = {name: {nodes: bits._asdict() for nodes, bits in row.items()} for name, row in measured.items()}
    return {"owner_load_bits": worst.mean, "owner_load_error": worst.error, "owner_load": by_lending}


def load_table(measured: dict[str, dict[int, Bits]]) -> str:
    heads = [f"owner_load_bits, of {np.log2(LOADS):.0f}, after {WORKLOADS:,} workloads", *(f"{n} nodes" for n in CLUSTERS)]
    rows = [heads, ["---"] * len(heads)]
    rows += [[name, *(f"{bits.mean:.2f} ± {bits.error:.2f}" for bits in row.values())] for name, row in measured.items()]
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)
