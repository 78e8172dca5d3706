"""Provides the caches whose keys come from objects.

Their limits are for large clusters, and in a small one a CronJob would fill them with its deleted runs. So the projection empties
them all from time to time.

Use them only for what can be computed again. A table that prevents a replay is no cache.
"""

from collections.abc import Callable
from functools import lru_cache
from typing import ParamSpec, TypeVar, cast
from weakref import WeakValueDictionary

from veil.base.bounded_dict import BoundedDict

P = ParamSpec("P")
K = TypeVar("K")
V = TypeVar("V")

_clears: list[Callable[[], None]] = []
_dictionaries = WeakValueDictionary[int, BoundedDict[object, object]]()


class ObjectCache(BoundedDict[K, V]):
    """A bounded dictionary that :func:`empty_object_caches` empties."""

    def __init__(self, size_max: int) -> None:
        super().__init__(size_max)
        _dictionaries[id(self)] = cast("BoundedDict[object, object]", self)


def add_object_cache(clear: Callable[[], None]) -> None:
    """Has :func:`empty_object_caches` call ``clear``, for a cache that lasts as long as the process."""
    _clears.append(clear)


def object_cache(size_max: int) -> Callable[[Callable[P, V]], Callable[P, V]]:
    """Returns :func:`functools.lru_cache` for a function whose results :func:`empty_object_caches` forgets."""

    def decorate(function: Callable[P, V]) -> Callable[P, V]:
        cached = lru_cache(maxsize=size_max)(function)
        add_object_cache(cached.cache_clear)
        return cast("Callable[P, V]", cached)

    return decorate


def empty_object_caches() -> None:
    """Empties all of these caches in this process."""
    for clear in _clears:
        clear()
    for dictionary in _dictionaries.values():
        dictionary.clear()
