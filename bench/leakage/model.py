"""What an answer tells of one node: the channel from what the node has free to what somebody sees of a decision.

Nodes' free figures come from the packing simulation at 85 to 95 % load. One node is the target, and its figures stay put, which
favours whoever asks. The others are drawn anew for each decision, which favours the target. Figures are in steps: every fifth
size of the encoding. What nodes answer is what the encoding has them answer: their tables, and the slots that a demand selects.

The model uses the profile ``default``, and leaves out the optimistic decisions that follow when no node fits. The tenant knows
what is usual. Only :mod:`bench.leakage.members` counts what the committee knows of the candidates' places.
"""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, lru_cache
from itertools import islice
from math import comb
from typing import Literal, Protocol

import numpy as np
from msgspec import structs

from bench.packing.load import Floats, History, Ints, history, workloads
from bench.packing.policies import Encoded
from bench.packing.sim import simulate
from veil.base.types import Figures
from veil.secrecy.fhe.encoding import CELLED, INFEASIBLE_LEVEL, Encoding, default_encoding, finest_level
from veil.secrecy.fhe.levels import FINER_LEVELS, LEFT_OVER_LEVELS, Scale

EVERY = 5
"""Of the encoding's sizes: what is told of the steps between is left out."""

RESOURCES = ("cpu", "memory")
MEMORY = RESOURCES.index("memory")

AS_IT_IS, BEFORE = "as it is", "if levels told what is left over alone"
LEVELS: dict[str, Scale] = {AS_IT_IS: "even", BEFORE: "left-over"}
"""What nodes say of themselves, by what is in force."""

SETTLED, BETWEEN = 900, 150
"""Arrivals before a history's first look at what nodes have free, and between two."""


class _Watched(Encoded):
    """The profile `default`, and what its nodes had free."""

    def __init__(self, past: History, encoding: Encoding, seed: int) -> None:
        super().__init__(past, encoding, seed, fallback=True)
        self.seen: list[Ints] = []

    def keys(self, step: int, free: Ints) -> Floats:
        if step > SETTLED and step % BETWEEN == 0:
            self.seen.append(free[:CELLED].copy())
        return super().keys(step, free)


@dataclass(frozen=True, eq=False)
class Cluster:
    """``free``: (2, samples), what nodes have free now and then; ``left_over``: the same as parts of the node, their mean."""

    free: Floats
    left_over: Floats
    encoding: Encoding
    memory_sizes: Floats
    """(samples): all the memory of each node, with its reserve."""
    placed: float
    """The part of the demand that found a place."""

    @classmethod
    def simulated(cls, *, seeds: range, jobs: int, levels: Scale = "even", reserve_percent: int = 0) -> Cluster:
        """With a secret reserve on every node, ``free`` is what they offer."""
        whole = default_encoding()
        encoding = structs.replace(whole.resized(whole.resources[:CELLED], whole.reference), levels=levels)
        past = history(seeds=seeds, nodes=32, jobs=jobs, resources=CELLED)
        withheld = past.capacity * np.random.default_rng(2).random(past.capacity.shape) * reserve_percent / 100
        offered = replace(past, capacity=past.capacity - withheld.astype(np.int64))
        watched = _Watched(offered, encoding, seeds.start)
        placed = float(simulate(offered, watched).accepted.mean())
        parts = [(one / past.capacity[:CELLED]).mean(axis=0).ravel() for one in watched.seen]
        free = np.concatenate([one.reshape(CELLED, -1) for one in watched.seen], axis=1).astype(float)
        sizes = np.tile(past.capacity[MEMORY].ravel(), len(watched.seen)).astype(float)
        return cls(free, np.concatenate(parts), encoding, sizes, placed)

    @cached_property
    def edges(self) -> list[Floats]:
        return [np.array(resource.sizes[::EVERY], float) for resource in self.encoding.resources]

    @property
    def steps(self) -> int:
        return len(self.edges[0])

    @cached_property
    def place(self) -> Ints:
        """(2, samples): the step of each figure."""
        found = [np.searchsorted(edges, free, "right") - 1 for edges, free in zip(self.edges, self.free, strict=True)]
        steps: Ints = np.clip(np.stack(found), 0, self.steps - 1)
        return steps

    @cached_property
    def prior(self) -> Floats:
        """(steps, steps): how often nodes have what free; what was never seen is a little likely, too."""
        seen = np.zeros((self.steps, self.steps))
        np.add.at(seen, tuple(self.place), 1)
        alone = np.outer(seen.sum(axis=1), seen.sum(axis=0))
        found: Floats = (seen + 0.02 * alone / seen.sum()) / (1.02 * seen.sum())
        return found

    @cached_property
    def tables(self) -> Ints:
        """(samples, slots): what these nodes answer to every demand."""
        return self._tables(self.free)

    @cached_property
    def grid(self) -> Ints:
        """(steps * steps, slots): the same of a node in the middle of each pair of steps."""
        return self._tables(self.middles)

    @cached_property
    def middles(self) -> Floats:
        """(2, steps * steps)"""
        alone = [np.append((edges[1:] + edges[:-1]) / 2, edges[-1] * 1.2) for edges in self.edges]
        found: Floats = np.stack(np.meshgrid(*alone, indexing="ij")).reshape(CELLED, -1)
        return found

    def _tables(self, free: Floats) -> Ints:
        tables = [self.encoding.table(figures_of(*one), None)[: self.encoding.used] for one in free.T]
        found: Ints = np.stack(tables).astype(np.int64)
        return found

    def levels(self, tables: Ints, asked: tuple[float, float]) -> Ints:
        """What is selected from each table: a level, or INFEASIBLE_LEVEL."""
        selected: Ints = tables[:, list(self.encoding.slots(figures_of(*asked)))].sum(axis=1)
        return np.minimum(selected, INFEASIBLE_LEVEL)

    def entropy(self, about: int) -> float:
        return float(entropy(self.prior.sum(axis=1 - about)))

    def questions(self) -> list[tuple[float, float]]:
        """What may be asked, cpu and memory: each alone, and some pairs."""
        cpu, memory = self.edges
        alone = [(cpu[1], one) for one in memory[1:]] + [(one, memory[1]) for one in cpu[2:]]
        return alone + [(one, other) for one in cpu[[8, 16, 26, 38]] for other in memory[2::4]]

    def usual(self, count: int = 40) -> list[tuple[float, float]]:
        """What people ask for, rounded up to the steps."""
        rng = np.random.default_rng(3)
        mixes = [workloads(rng, mix, count // 4, CELLED) for mix in ("continuous", "catalogue", "bundles", "lopsided")]
        asked = np.concatenate(mixes, axis=1)
        at = [np.minimum(np.searchsorted(edges, one), self.steps - 1) for edges, one in zip(self.edges, asked, strict=True)]
        return list(zip(*(edges[one] for edges, one in zip(self.edges, at, strict=True)), strict=True))


def figures_of(cpu: float, memory: float) -> Figures:
    return Figures(cpu_milli=int(cpu), memory_bytes=int(memory), disk_bytes=0, gpu_count=0)


def entropy(probabilities: Floats, axis: int = -1) -> Floats:
    found: Floats = -(probabilities * np.log2(np.maximum(probabilities, 1e-30))).sum(axis=axis)
    return found


class Watcher(Hashable, Protocol):
    """Says what one party sees of one workload's placement."""

    @property
    def own_demand(self) -> bool:
        """True if the party also chose what is asked."""
        ...

    def channel(self, cluster: Cluster, asked: tuple[float, float]) -> Floats:
        """(outcomes, steps, steps): how likely each is, by what the target has free."""
        ...


Sees = Literal["fits", "winner", "marks", "order"]
"""Whether the only candidate fits; who won; which nodes `choose` marks; the order of all that fit, in an epoch without marks."""

_LOT = (np.arange(200) + 0.5) / 200
"""A node's place in the order by which ties are broken, to take the mean over."""


@dataclass(frozen=True, kw_only=True)
class Rounds:
    """How decisions are made, and what somebody sees of them."""

    sees: Sees = "winner"
    candidates: int = 16
    policy: Literal["BinPack", "Spread"] = "BinPack"
    own_demand: bool = True
    """Whether who watches also chose what is asked."""

    def channel(self, cluster: Cluster, asked: tuple[float, float]) -> Floats:
        """(outcomes, steps, steps): how likely each is, by what the target has free."""
        others = cluster.levels(cluster.tables, asked)
        mine = cluster.levels(cluster.grid, asked)
        fits = (mine < INFEASIBLE_LEVEL).reshape(cluster.steps, cluster.steps)
        if self.policy == "Spread":
            others = np.where(others < INFEASIBLE_LEVEL, _fullness(cluster), INFEASIBLE_LEVEL)
            levels = _likely_fullness(cluster)
        else:
            levels = np.eye(INFEASIBLE_LEVEL + 1)[mine, :-1].reshape(cluster.steps, cluster.steps, -1)
        told = self.told(np.bincount(others, minlength=INFEASIBLE_LEVEL + 1) / len(others))
        found: Floats = np.einsum("xyl,lo->oxy", levels * fits[..., None], told[:-1]) + told[-1][:, None, None] * ~fits
        return found

    def told(self, others: Floats) -> Floats:
        """(levels + 1, outcomes), by the target's level; ``others`` is how likely each level is of another node."""
        rows = range(INFEASIBLE_LEVEL + 1)
        if self.sees == "fits":
            return np.array([[level < INFEASIBLE_LEVEL, level == INFEASIBLE_LEVEL] for level in rows], float)
        told = {"order": self._places, "marks": self._marked, "winner": self._won}[self.sees]
        return np.array([told(others, level) for level in rows])

    def _won(self, others: Floats, level: int) -> Floats:
        """That the target wins, that another does, that nobody has room."""
        if level == INFEASIBLE_LEVEL:
            nobody = others[-1] ** (self.candidates - 1)
            return np.array([0.0, 1 - nobody, nobody])
        mine = np.mean((others[level + 1 :].sum() + others[level] * _LOT) ** (self.candidates - 1))
        return np.array([mine, 1 - mine, 0.0])

    def _marked(self, others: Floats, level: int) -> Floats:
        """How many others have the least level, first where the target has it and then where not; last, that nobody has room."""
        row = np.zeros((2, self.candidates))
        for least in range(min(level + 1, INFEASIBLE_LEVEL)):
            worse = others[least + 1 :].sum()
            for count in range(least < level, self.candidates):
                alike = comb(self.candidates - 1, count) * others[least] ** count * worse ** (self.candidates - 1 - count)
                row[int(least < level), count] += alike
        nobody = others[-1] ** (self.candidates - 1) if level == INFEASIBLE_LEVEL else 0.0
        return np.append(row.ravel(), nobody)

    def _places(self, others: Floats, level: int) -> Floats:
        """Where the target is in the order; last, that it has no room. Ties by a lot that is known."""
        row, before, same = np.zeros(self.candidates + 1), others[:level].sum(), others[level]
        if level == INFEASIBLE_LEVEL:
            row[-1] = 1
            return row
        for ahead in range(self.candidates):
            places = np.convolve(_binomial(ahead, before + same), _binomial(self.candidates - 1 - ahead, before))
            row[:-1] += places / self.candidates
        return row


def _fullness(cluster: Cluster) -> Ints:
    """The level that each node says under `Spread`."""
    levels = [finest_level(1 - left) // FINER_LEVELS for left in cluster.left_over]
    return np.minimum(levels, LEFT_OVER_LEVELS - 1)


def _likely_fullness(cluster: Cluster) -> Floats:
    """(steps, steps, levels): the same, by what a node has free."""
    counts = np.zeros((cluster.steps, cluster.steps, LEFT_OVER_LEVELS))
    np.add.at(counts, (*cluster.place, _fullness(cluster)), 1)
    counts += (counts.sum(axis=0, keepdims=True) + counts.sum(axis=1, keepdims=True)) / len(cluster.left_over) + 1e-9
    found: Floats = counts / counts.sum(axis=-1, keepdims=True)
    return found


def _binomial(count: int, chance: float) -> Floats:
    found = np.ones(1)
    for _ in range(count):
        found = np.convolve(found, [1 - chance, chance])
    return found


@dataclass(frozen=True)
class Learnt:
    """Mean bits told after each decision, from none on, and the standard error over targets."""

    bits: Sequence[float]
    error: Sequence[float]


def learn(cluster: Cluster, rounds: Watcher, about: int, *, decisions: int, targets: int, repeats: bool = False) -> Learnt:
    """Of the target's cpu (0) or memory (1), by whoever asks each time what promises most. With ``repeats`` the first
    question is asked every time.

    Counted is the expected fall of entropy given all answers before: the mean of the falls themselves, with less scatter.
    """
    told = np.zeros((targets, decisions + 1))
    for run, answers in enumerate(inquiries(cluster, rounds, about, targets=targets, repeats=repeats)):
        told[run, 1:] = np.cumsum([gain for gain, _ in islice(answers, decisions)])
    error = told.std(axis=0, ddof=1) / np.sqrt(targets)
    return Learnt(told.mean(axis=0).tolist(), error.tolist())


Inquiry = Iterator[tuple[float, Floats]]
"""For each decision about one node, without end: the bits that it was expected to reveal, and the belief after it."""


def inquiries(cluster: Cluster, rounds: Watcher, about: int, *, targets: int, repeats: bool = False) -> Iterator[Inquiry]:
    """Returns an inquiry for each target. They share one source of randomness."""
    asked = _channels(cluster, rounds)
    rng = np.random.default_rng(5)
    letters = "xy"[about]

    def inquiry(truth: tuple[int, int]) -> Inquiry:
        belief, best = cluster.prior.astype(np.float32), None
        while True:
            joint = np.einsum(f"doxy,xy->do{letters}", asked, belief, optimize=True)
            weight = joint.sum(axis=-1)
            expected = (weight * entropy(joint / np.maximum(weight, 1e-30)[..., None])).sum(axis=1)
            best = best if repeats and best is not None else int(expected.argmin())
            chances = asked[best][:, truth[0], truth[1]].astype(float)
            outcome = int(rng.choice(len(chances), p=chances / chances.sum()))
            belief = belief * asked[best][outcome]
            belief /= belief.sum()
            yield float(entropy(joint[best].sum(axis=0)) - expected[best]), belief.astype(float)

    return map(inquiry, _truths(cluster, about, targets))


@lru_cache(maxsize=1)
def _channels(cluster: Cluster, rounds: Watcher) -> Floats:
    """(questions, outcomes, steps, steps). Of somebody else's demand only the mean is known."""
    if rounds.own_demand:
        found = [rounds.channel(cluster, asked) for asked in cluster.questions()]
    else:
        found = [np.mean([rounds.channel(cluster, asked) for asked in cluster.usual()], axis=0)]
    channels = np.stack(found, dtype=np.float32)
    return np.ascontiguousarray(channels[:, channels.any(axis=(0, 2, 3))])


def _truths(cluster: Cluster, about: int, count: int) -> list[tuple[int, int]]:
    """Evenly through the prior, in the order of the figure in question: less scatter than drawn ones, and the same each time."""
    cells = np.arange(cluster.steps**2)
    row, column = np.divmod(cells, cluster.steps)
    order = np.lexsort((column, row) if about == 0 else (row, column))
    at = np.searchsorted(np.cumsum(cluster.prior.ravel()[order]), (np.arange(count) + 0.5) / count)
    return [divmod(int(order[min(int(index), len(order) - 1)]), cluster.steps) for index in at]
