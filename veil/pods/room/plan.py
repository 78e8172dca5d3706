"""Decides which placeholders there should be. It is pure."""

from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import astuple, dataclass, replace

from veil.pods.room.amounts import each, fits, less
from veil.pods.room.survey import PlaceholderPod, PlaceholderState
from veil.types import NOTHING, Figures, together

PLACEHOLDERS_MAX = 32
"""Each placeholder takes an address and one of its machine's 110 places for pods."""

PARTS = (4, 16)
"""A quota is held in at least and at most so many parts. Smaller ones find room on fuller machines, and cost more pods."""

PART_MIN_MILLI = 250

SIZE_MAX = Figures(cpu_milli=2000, memory_bytes=8 << 30, disk_bytes=16 << 30, gpu_count=1)
"""A placeholder fits on a small machine. So a large quota is held in part, and more of it as Instances take that."""

SPARE = 4
"""How many placeholders more than the quota has parts may hold what is left over between Instances."""

NAMES = tuple(f"veil-room-{number}" for number in range(PLACEHOLDERS_MAX))
"""Fixed names keep a node whose view is a moment old from making a placeholder twice."""


@dataclass(frozen=True, slots=True)
class PlaceholderPlan:
    """Says what to do, removals first."""

    remove: tuple[PlaceholderPod, ...]
    add: dict[str, Figures]


def size_of(quota: Figures) -> tuple[Figures, int]:
    """Returns what a whole placeholder holds of this quota, and how many placeholders there may be.

    One with a GPU waits while the cluster's GPUs are taken, and its CPU with it. So at most half of the parts have one.
    """
    fewest, most = PARTS
    parts = max(fewest, min(most, quota.cpu_milli // PART_MIN_MILLI), min(2 * quota.gpu_count, PLACEHOLDERS_MAX))
    size = each(lambda whole, largest: min(-(-whole // parts), largest), quota, SIZE_MAX)
    needed = each(lambda whole, part: -(-whole // part) if part else 0, quota, size)
    return size, min(max(astuple(needed)) + SPARE, PLACEHOLDERS_MAX)


def plan(
    there: Sequence[PlaceholderPod], wanted: Figures, *, size: Figures, most: int, useless: Collection[str] = ()
) -> PlaceholderPlan:
    """Returns the steps after which at most ``most`` placeholders ask for ``wanted``, or for as much of it as they can.

    Those that hold room stay where they can, because a new one may find none. ``useless``: machines whose placeholders are
    replaced.
    """
    staying = [one for one in there if one.state is not PlaceholderState.LEAVES]
    usable = [one for one in staying if one.state is not PlaceholderState.ENDED and one.machine not in useless]
    gap, kept = replace(wanted, gpu_count=min(wanted.gpu_count, PLACEHOLDERS_MAX // 2)), list[PlaceholderPod]()
    for one in _best_first(usable):
        if len(kept) < most and fits(one.figures, gap):
            kept.append(one)
            gap = less(gap, one.figures)
    if len(kept) == most and (small := _can_grow(kept, gap, size)):
        kept.remove(small)
        gap = together((gap, small.figures))
    taken = {one.name for one in there if one in kept or one.state is PlaceholderState.LEAVES}
    add = {}
    for name in [name for name in NAMES if name not in taken][: most - len(kept)]:
        if (figures := each(min, size, gap)) != NOTHING:
            add[name] = figures
            gap = less(gap, figures)
    return PlaceholderPlan(tuple(one for one in staying if one not in kept), add)


def _best_first(placeholders: Sequence[PlaceholderPod]) -> list[PlaceholderPod]:
    """Those on the machine that has most come first, because they make the largest offer."""
    neighbours = Counter(one.machine for one in placeholders if one.machine)

    def worth(one: PlaceholderPod) -> tuple[bool, int, int, str, tuple[int, ...], str]:
        holds = one.state is PlaceholderState.HOLDS
        return (holds, one.figures.gpu_count, neighbours[one.machine], one.machine, astuple(one.figures), one.name)

    return sorted(placeholders, key=worth, reverse=True)


def _can_grow(kept: Sequence[PlaceholderPod], gap: Figures, size: Figures) -> PlaceholderPod | None:
    """Returns the least of the placeholders whose successor would hold some of ``gap`` besides."""
    return next((one for one in reversed(kept) if not fits(each(min, size, together((one.figures, gap))), one.figures)), None)
