"""Provides the dictionary for caches, and for any table that other parties can fill."""

from collections import OrderedDict
from typing import Any, Self, TypeVar

K = TypeVar("K")
V = TypeVar("V")


class BoundedDict(OrderedDict[K, V]):
    """An ordered dictionary that drops its first entry when it grows beyond ``size_max``.

    A key keeps its position when it is read or assigned again. To drop the least recently used key instead, call
    ``move_to_end(key)`` at each use.
    """

    def __init__(self, size_max: int) -> None:
        super().__init__()
        self.size_max = size_max

    def __setitem__(self, key: K, value: V) -> None:
        super().__setitem__(key, value)
        while len(self) > self.size_max:
            self.popitem(last=False)

    def copy(self) -> Self:
        duplicate = type(self)(self.size_max)
        duplicate.update(self)
        return duplicate

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.size_max,), None, None, iter(self.items())
