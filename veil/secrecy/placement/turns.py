"""Serves the requester first that was served longest ago, so that a flood of requests delays only its sender."""

from collections import Counter
from collections.abc import Callable, Hashable, Iterable
from typing import Generic, TypeVar

from veil.base.bounded_dict import BoundedDict

K = TypeVar("K", bound=Hashable)
T = TypeVar("T")

SERVED_REMEMBERED_MAX = 4096
"""How many served askers are remembered; the one served longest ago is forgotten, and counts as never served."""


class Turns(Generic[K]):
    """Orders askers by when each was last served. An idle asker gains only the next turn, however long it was idle."""

    def __init__(self) -> None:
        self._served = BoundedDict[K, int](SERVED_REMEMBERED_MAX)
        self._count = 0

    def take(self, asker: K) -> None:
        """Notes that ``asker`` is served now."""
        self._count += 1
        self._served[asker] = self._count
        self._served.move_to_end(asker)

    def order(self, waiting: Iterable[T], asker_of: Callable[[T], K]) -> list[T]:
        """Returns the first item of each asker in turn, then the second of each.

        ``waiting`` has each asker's items in the order in which it wants them.
        """
        counts: Counter[K] = Counter()
        places: list[tuple[int, int, int, T]] = []
        for number, item in enumerate(waiting):
            asker = asker_of(item)
            places.append((counts[asker], self._served.get(asker, 0), number, item))
            counts[asker] += 1
        return [item for *_, item in sorted(places, key=lambda place: place[:3])]
