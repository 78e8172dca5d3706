"""Decides which placeholders there should be. It is pure."""

from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import astuple, dataclass, replace

from veil.base.types import NOTHING, Figures, together
from veil.features.kubernetes_member.room.amounts import each, fits, less
from veil.features.kubernetes_member.room.survey import PlaceholderPod, PlaceholderState

PLACEHOLDERS_MAX = 32
"""The most placeholders. Each takes an address and one of its machine's 110 places for pods."""

PARTS = (4, 16)
"""A quota is held in at least and at most so many parts. Smaller ones find room on fuller machines, and cost more pods."""

PART_MIN_MILLI = 250

SIZE_MAX = Figures(cpu_milli=2000, memory_bytes=8 << 30, disk_bytes=16 << 30, gpu_count=1)
"""The largest placeholder, which fits on a small machine.

So a large quota is held in part, and more of it as Instances take that.
"""

SPARE = 4
"""How many placeholders there may be beyond the quota's parts. They hold what is left over between Instances."""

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
    staying = [placeholder for placeholder in there if placeholder.state is not PlaceholderState.LEAVES]
    usable = [
        placeholder
        for placeholder in staying
        if placeholder.state is not PlaceholderState.ENDED and placeholder.machine not in useless
    ]
    gap = replace(wanted, gpu_count=min(wanted.gpu_count, PLACEHOLDERS_MAX // 2))
    kept = list[PlaceholderPod]()
    for placeholder in _best_first(usable):
        if len(kept) < most and fits(placeholder.figures, gap):
            kept.append(placeholder)
            gap = less(gap, placeholder.figures)
    if len(kept) == most and (small := _can_grow(kept, gap, size)):
        kept.remove(small)
        gap = together((gap, small.figures))
    taken = {placeholder.name for placeholder in there if placeholder in kept or placeholder.state is PlaceholderState.LEAVES}
    add = {}
    for name in [name for name in NAMES if name not in taken][: most - len(kept)]:
        if (figures := each(min, size, gap)) != NOTHING:
            add[name] = figures
            gap = less(gap, figures)
    return PlaceholderPlan(tuple(placeholder for placeholder in staying if placeholder not in kept), add)


def _best_first(placeholders: Sequence[PlaceholderPod]) -> list[PlaceholderPod]:
    """Sorts placeholders: those that hold room first, then those with GPUs, then those on the machine that has the most.

    Many on one machine make the largest offer.
    """
    neighbours = Counter(placeholder.machine for placeholder in placeholders if placeholder.machine)

    def worth(placeholder: PlaceholderPod) -> tuple[bool, int, int, str, tuple[int, ...], str]:
        holds = placeholder.state is PlaceholderState.HOLDS
        return (
            holds,
            placeholder.figures.gpu_count,
            neighbours[placeholder.machine],
            placeholder.machine,
            astuple(placeholder.figures),
            placeholder.name,
        )

    return sorted(placeholders, key=worth, reverse=True)


def _can_grow(kept: Sequence[PlaceholderPod], gap: Figures, size: Figures) -> PlaceholderPod | None:
    """Returns the last of the ``kept`` placeholders whose replacement would also hold some of ``gap``."""
    return next(
        (
            placeholder
            for placeholder in reversed(kept)
            if not fits(each(min, size, together((placeholder.figures, gap))), placeholder.figures)
        ),
        None,
    )
