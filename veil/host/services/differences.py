"""Finds the few rows in which two long tables differ. Pure."""

from collections.abc import Callable, Sequence
from itertools import compress, count
from operator import ne
from typing import TypeVar

K = TypeVar("K", str, tuple[str, str])
V = TypeVar("V")

STEP_ROWS = 256
"""How many rows are compared in one step. Rows that are the same object cost only a comparison of pointers."""


def differences(before: Sequence[V], after: Sequence[V], key: Callable[[V], K]) -> dict[K, V | None]:
    """Returns the rows of ``after`` that are new or changed by their keys, and None for each key that is gone.

    No table may have a key twice. If a table is not sorted by key, the result can include unchanged rows.
    """
    changes: dict[K, V | None] = {}
    left = 0
    right = 0
    while (old := before[left : left + STEP_ROWS]) and (new := after[right : right + STEP_ROWS]):
        same = len(old) if old == new else next(compress(count(), map(ne, old, new)), min(len(old), len(new)))
        if same:
            left = left + same
            right = right + same
        elif key(old[0]) <= key(new[0]):
            changes.setdefault(key(old[0]), None)
            left += 1
        else:
            changes[key(new[0])] = new[0]
            right += 1
    return {**dict.fromkeys(map(key, before[left:])), **changes, **{key(row): row for row in after[right:]}}
