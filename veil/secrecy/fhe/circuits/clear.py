"""Computes every circuit in clear, which defines its result on honest tables."""

from collections.abc import Sequence

import numpy as np
import numpy.typing as npt

from veil.secrecy.fhe.circuits import choose_clear, exact_clear, layout, pairs_clear, precise_clear, rank_clear, top_clear
from veil.secrecy.fhe.circuits.spec import CircuitSpec, stages
from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL

Table = Sequence[int] | npt.NDArray[np.uint8]


def score(level: int) -> int:
    """Returns the score: 0..4 by level, 5 where something does not fit."""
    return min(level, INFEASIBLE_LEVEL)


def reference(spec: CircuitSpec, tables: Sequence[Table | None], slots: Sequence[int], drawn: int = 0) -> list[int]:
    """Returns the result's bits when ``slots`` of every table are summed; None and missing candidates are infeasible."""
    places = [layout.PADDING if table is None else layout.levels(table, slots) for table in tables]
    places += [layout.PADDING] * (spec.candidates - len(places))
    return result_of(spec, [score(place["level"]) for place in places], [place["finer"] for place in places], drawn)


def references(spec: CircuitSpec, tables: Sequence[Table | None], slots: Sequence[int]) -> set[tuple[int, ...]]:
    """Returns every result that :func:`reference` can have, whatever the circuit draws."""
    return {tuple(reference(spec, tables, slots, drawn)) for drawn in range(2 ** stages(spec.candidates) if spec.exact else 1)}


def result_of(spec: CircuitSpec, scores: Sequence[int], finer: Sequence[int], drawn: int = 0) -> list[int]:
    """Returns the bits that every candidate's score 0..5 and finer level 0..5 make, if an exact circuit has ``drawn``."""
    if spec.exact:
        return exact_clear.top(scores, spec.marks, drawn) if spec.shape == "top" else exact_clear.choose(scores, drawn)
    if spec.shape == "top":
        return top_clear.top(scores, spec.marks)
    if spec.shape != "choose":
        order = pairs_clear.pairs if spec.shape == "pairs" else rank_clear.rank
        return order(scores, finer if spec.profile == "precise" else None)
    if spec.profile == "precise":
        return precise_clear.choose_one(scores, finer)
    return choose_clear.choose(scores)
