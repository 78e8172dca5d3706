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
        index, is_present = self._locate(name)
        return self.values[index] if is_present else None

    def put(self, name: str, value: V | None) -> bool:
        """Replaces the name's value; None removes it. Returns True if that changed the table."""
        index, is_present = self._locate(name)
        if value is None:
            if is_present:
                del self._names[index], self.values[index]
            return is_present
        if not is_present:
            self._names.insert(index, name)
            self.values.insert(index, value)
            return True
        if self.values[index] is value or self.values[index] == value:
            return False
        self.values[index] = value
        return True

    def _locate(self, name: str) -> tuple[int, bool]:
        """Returns the index at which the name stands or belongs, and whether it is there."""
        index = bisect_left(self._names, name)
        return index, index < len(self._names) and self._names[index] == name
