"""Keeps values in the order of their names, for tables that change by one row and are handed on as a whole."""

from bisect import bisect_left
from typing import Generic, TypeVar

V = TypeVar("V")


class SortedTable(Generic[V]):
    """Holds ``values``, sorted by their names."""

    def __init__(self) -> None:
        self.values: list[V] = []
        self._names: list[str] = []

    def get(self, name: str) -> V | None:
        return next(iter(self.values[self._row(name)]), None)

    def put(self, name: str, value: V | None) -> bool:
        """Replaces the name's value; None removes it. Returns True if that changed the table."""
        row, values = self._row(name), [] if value is None else [value]
        if self.values[row] == values:
            return False
        self._names[row], self.values[row] = [name] * len(values), values
        return True

    def _row(self, name: str) -> slice:
        """Returns where the name stands, or the empty slice where it belongs."""
        at = bisect_left(self._names, name)
        return slice(at, at + (self._names[at : at + 1] == [name]))
