"""Records the most that each of the organisation's namespaces has asked for in an hour. A row holds until the next one."""

import sqlite3
from itertools import pairwise

from veil.base.types import NamespaceId
from veil.model.store.database import transaction
from veil.model.store.journal.amounts import HOUR_MS, NOTHING, Amounts


class UsagePeaks:
    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database

    def namespaces(self) -> set[NamespaceId]:
        return {namespace for (namespace,) in self._database.execute("SELECT DISTINCT namespace FROM usage_peaks")}

    def note(self, namespace: NamespaceId, at_ms: int, asked: Amounts) -> Amounts:
        """Notes what the namespace asks for at that moment, and returns the peak that holds from then on."""
        hour = at_ms // HOUR_MS
        last_hour, last = self._in_force(namespace, hour)
        peak = Amounts.largest((last, asked)) if last_hour == hour else asked
        if peak != last:
            with transaction(self._database) as database:
                database.execute("INSERT OR REPLACE INTO usage_peaks VALUES (?, ?, ?)", (namespace, hour, peak.pack()))
        return peak

    def at(self, namespace: NamespaceId, at_ms: int) -> Amounts:
        """Returns the peak of that moment's hour and the hour before."""
        hour = at_ms // HOUR_MS
        return Amounts.largest(self._in_force(namespace, hour - back)[1] for back in (0, 1))

    def raise_since(self, namespace: NamespaceId, since_ms: int, asked: Amounts) -> None:
        """Raises the namespace's peaks to at least ``asked``, from the earlier moment ``since_ms`` on."""
        first = since_ms // HOUR_MS
        rows = self._database.execute("SELECT hour, peak FROM usage_peaks WHERE namespace=? AND hour>?", (namespace, first))
        peaks = [(first, self._in_force(namespace, first)[1]), *((hour, Amounts.unpack(peak)) for hour, peak in rows)]
        raised = [(namespace, hour, Amounts.largest((peak, asked)).pack()) for hour, peak in peaks]
        with transaction(self._database) as database:
            database.executemany("INSERT OR REPLACE INTO usage_peaks VALUES (?, ?, ?)", raised)

    def possible_hours(self, namespace: NamespaceId, since_ms: int, until_ms: int) -> Amounts:
        """Returns the hours of a machine that held the peak throughout a period."""
        query = "SELECT hour FROM usage_peaks WHERE namespace=? AND hour BETWEEN ? AND ?"
        rows = self._database.execute(query, (namespace, since_ms // HOUR_MS, until_ms // HOUR_MS))
        changes_ms = {(hour + later) * HOUR_MS for (hour,) in rows for later in (0, 1)}
        edges = [since_ms, *sorted(at_ms for at_ms in changes_ms if since_ms < at_ms < until_ms), until_ms]
        return Amounts.total(self.at(namespace, start).times((end - start) / HOUR_MS) for start, end in pairwise(edges))

    def forget(self, namespace: NamespaceId, before_ms: int) -> None:
        """Removes the rows that matter only before ``before_ms``."""
        hour, peak = self._in_force(namespace, before_ms // HOUR_MS)
        with transaction(self._database) as database:
            database.execute("DELETE FROM usage_peaks WHERE namespace=? AND hour<?", (namespace, hour if any(peak) else hour + 1))

    def _in_force(self, namespace: NamespaceId, hour: int) -> tuple[int, Amounts]:
        query = "SELECT hour, peak FROM usage_peaks WHERE namespace=? AND hour<=? ORDER BY hour DESC LIMIT 1"
        row = self._database.execute(query, (namespace, hour)).fetchone()
        return (row[0], Amounts.unpack(row[1])) if row else (0, NOTHING)
