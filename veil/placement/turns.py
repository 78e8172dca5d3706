"""Serves the requester first that was served longest ago, so that a flood of requests delays only its sender."""

from collections import Counter, OrderedDict
from collections.abc import Callable, Hashable, Iterable
from typing import Generic, TypeVar

K = TypeVar("K", bound=Hashable)
T = TypeVar("T")

SERVED_REMEMBERED_MAX = 4096
"""How many served askers are remembered; the one served longest ago is forgotten, and counts as never served."""


class Turns(Generic[K]):
    """Counts services, not time: an asker that asks for nothing saves up nothing but the next turn."""

    def __init__(self) -> None:
        self._served: OrderedDict[K, int] = OrderedDict()
        self._count = 0

    def take(self, who: K) -> None:
        """Notes that ``who`` is served now."""
        self._count += 1
        self._served[who] = self._count
        self._served.move_to_end(who)
        if len(self._served) > SERVED_REMEMBERED_MAX:
            self._served.popitem(last=False)

    def order(self, waiting: Iterable[T], of: Callable[[T], K]) -> list[T]:
        """Returns the first item of each asker in turn, then the second of each.

        ``waiting`` has each asker's items in the order in which it wants them.
        """
        before: Counter[K] = Counter()
        places: list[tuple[int, int, int, T]] = []
        for number, one in enumerate(waiting):
            who = of(one)
            places.append((before[who], self._served.get(who, 0), number, one))
            before[who] += 1
        return [one for *_, one in sorted(places, key=lambda place: place[:3])]
