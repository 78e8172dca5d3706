"""Records how often each container was restarted, so that back-offs outlive a restart of the node."""

import sqlite3
from dataclasses import dataclass
from typing import NamedTuple

from veil.model.store.database import transaction


class RunEnd(NamedTuple):
    """Says how a container's run that began at ``started_s`` has ended. The reason is empty if no run has ended."""

    reason: str = ""
    exit_code: int = 0
    started_s: float = 0.0
    finished_s: float = 0.0


NO_END = RunEnd()


@dataclass(frozen=True, slots=True)
class RestartRow:
    """Holds one container's restarts. ``last_s`` is in Unix seconds, and ``backoff_s`` is the wait before the next restart."""

    count: int = 0
    last_s: float = 0.0
    backoff_s: float = 0.0
    end: RunEnd = NO_END


class RestartCounts:
    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database

    def get(self, instance: str, container: str) -> RestartRow:
        """Returns a container's row, which is all zero if it was never restarted."""
        query = (
            "SELECT count, last_s, backoff_s, end_reason, end_code, end_started_s, end_finished_s "
            "FROM restarts WHERE instance=? AND container=?"
        )
        row = self._database.execute(query, (instance, container)).fetchone()
        return RestartRow(row[0], row[1], row[2], RunEnd(*row[3:])) if row else RestartRow()

    def put(self, instance: str, container: str, row: RestartRow) -> None:
        with transaction(self._database) as database:
            database.execute(
                "INSERT OR REPLACE INTO restarts VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)",
                (instance, container, row.count, row.last_s, row.backoff_s, *row.end),
            )

    def forget(self, instance: str) -> None:
        with transaction(self._database) as database:
            database.execute("DELETE FROM restarts WHERE instance=?", (instance,))
