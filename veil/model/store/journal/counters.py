"""Gives out numbers that never repeat: resourceVersions, telemetry sequences, SWIM incarnations."""

import sqlite3

from veil.model.store.database import transaction


class Counters:
    """Keeps named counters. Each begins at 0, and is created by its first use."""

    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database

    def next(self, name: str) -> int:
        """Returns the next number, which is 1 the first time."""
        return self.reserve(name, 1)

    def reserve(self, name: str, count: int) -> int:
        """Reserves ``count`` consecutive numbers for the caller, and returns the first."""
        assert count > 0, "nothing to reserve"
        with transaction(self._database) as database:
            value = self.value(name)
            database.execute("INSERT OR REPLACE INTO counters VALUES (?, ?)", (name, value + count))
        return value + 1

    def raise_to(self, name: str, value: int) -> None:
        """Raises the counter to ``value``, unless it is that high already."""
        with transaction(self._database) as database:
            if value > self.value(name):
                database.execute("INSERT OR REPLACE INTO counters VALUES (?, ?)", (name, value))

    def remove(self, name: str) -> None:
        """Removes a counter whose name is never used again."""
        with transaction(self._database) as database:
            database.execute("DELETE FROM counters WHERE name=?", (name,))

    def value(self, name: str) -> int:
        """Returns the highest number that was given out or reserved; 0 for none."""
        row = self._database.execute("SELECT value FROM counters WHERE name=?", (name,)).fetchone()
        return row[0] if row else 0

    def under(self, prefix: str) -> dict[str, int]:
        """Returns the counters whose names begin with ``prefix``, by the rest of their names."""
        rows = self._database.execute("SELECT name, value FROM counters WHERE instr(name, ?) = 1 ORDER BY name", (prefix,))
        return {name.removeprefix(prefix): value for name, value in rows}
