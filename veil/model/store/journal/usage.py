"""Records lent and borrowed hours as the readings of meters, one meter for each machine, namespace and partner.

A reading is the total up to its moment, and the total rises evenly between two readings. So the sum of any period takes two
look-ups, and a steady load takes two rows. Of old readings only the first and the last of each minute, hour or day stay, which
keeps the total at each full one exact.
"""

import math
import sqlite3
from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import pairwise
from typing import NamedTuple

from veil.base.types import NamespaceId, PeerId
from veil.model.store.database import transaction, unsynced
from veil.model.store.journal.amounts import DAY_MS, HOUR_MS, MINUTE_MS, NOTHING, SECOND_MS, Amounts

LENT = "lent"
BORROWED = "borrowed"
DISPUTED = "disputed"
"""The sides of a meter. A borrower counts as disputed what a lender reports beyond the possible."""

GRAINS = ((400 * DAY_MS, DAY_MS), (2 * DAY_MS, HOUR_MS), (2 * HOUR_MS, MINUTE_MS))
"""From which age on the record is exact only at each full day, hour and minute of UTC. A younger one is exact at each second."""

KEPT_MS = 10 * 366 * DAY_MS
"""With GRAINS, this bounds a meter to some 55,000 readings."""


@dataclass(frozen=True, slots=True)
class UsageMeter:
    """Names one meter. ``machine`` has lent, and ``partner`` is the id of the other organisation."""

    side: str
    machine: PeerId
    namespace: NamespaceId
    partner: str
    partner_name: str = field(default="", compare=False)
    """The name is kept for when the registry has forgotten the partner."""


class UsageSpan(NamedTuple):
    meter: UsageMeter
    since_ms: int
    until_ms: int
    hours: Amounts


class _Reading(NamedTuple):
    at_ms: int
    total: Amounts


def grain_ms(age_ms: int) -> int:
    """Returns the resolution of a record of that age: it is exact at each multiple of this time."""
    return next((grain for least_age_ms, grain in GRAINS if age_ms >= least_age_ms), SECOND_MS)


class UsageMeters:
    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database

    def counted_ms(self, machine: PeerId) -> int:
        """Returns up to when the record has that machine's hours; 0 if it has none."""
        row = self._database.execute("SELECT counted_ms FROM usage_machines WHERE machine=?", (machine,)).fetchone()
        return row[0] if row else 0

    def add(self, machine: PeerId, spans: Iterable[UsageSpan], counted_ms: int) -> None:
        """Continues a machine's record up to ``counted_ms``, all or nothing. No span begins before the last of its meter ends."""
        with transaction(self._database) as database:
            for span in spans:
                if any(span.hours):
                    self._add(span)
            database.execute("INSERT OR REPLACE INTO usage_machines VALUES (?, ?)", (machine, counted_ms))

    def _add(self, span: UsageSpan) -> None:
        meter = span.meter
        names = (meter.side, meter.machine, meter.namespace, meter.partner)
        self._database.execute("INSERT OR IGNORE INTO usage_meters VALUES (NULL, ?, ?, ?, ?, '', ?, 0)", (*names, span.since_ms))
        query = "SELECT id FROM usage_meters WHERE side=? AND machine=? AND namespace=? AND partner=?"
        (number,) = self._database.execute(query, names).fetchone()
        update = "UPDATE usage_meters SET partner_name=?, last_ms=? WHERE id=?"
        self._database.execute(update, (meter.partner_name, span.until_ms, number))
        total = self.total_at(number, span.since_ms)
        self._append(number, _Reading(span.since_ms, total))
        self._append(number, _Reading(span.until_ms, total.plus(span.hours)))

    def _append(self, number: int, new: _Reading) -> None:
        match self._up_to(number, new.at_ms, 2):
            case [last, *_] if last.at_ms == new.at_ms:
                return
            case [last, before] if _is_needless(before, last, new):
                self._database.execute("DELETE FROM usage_readings WHERE meter=? AND at_ms=?", (number, last.at_ms))
        self._database.execute("INSERT INTO usage_readings VALUES (?, ?, ?)", (number, new.at_ms, new.total.pack()))

    def meters(self, since_ms: int, until_ms: int) -> dict[int, UsageMeter]:
        """Returns the meters that may have counted in the period, by their numbers."""
        query = "SELECT id, side, machine, namespace, partner, partner_name FROM usage_meters WHERE last_ms>? AND first_ms<?"
        return {number: UsageMeter(*fields) for number, *fields in self._database.execute(query, (since_ms, until_ms))}

    def total_at(self, number: int, at_ms: int) -> Amounts:
        """Returns what a meter showed at that moment."""
        around = self._up_to(number, at_ms, 1) + self._after(number, at_ms, 1)
        if len(around) == 2:
            return _between(around[0], around[1], at_ms)
        return around[0].total if around else NOTHING

    def hours(self, number: int, edges_ms: Iterable[int]) -> list[Amounts]:
        """Returns what a meter has counted from each moment to the next."""
        totals = [self.total_at(number, at_ms) for at_ms in edges_ms]
        return [after.beyond(before) for before, after in pairwise(totals)]

    def changes_ms(self, number: int, since_ms: int, count: int) -> list[int]:
        """Returns the next moments at which a meter's pace may change."""
        return [reading.at_ms for reading in self._after(number, since_ms, count)]

    def thin(self, number: int, now_ms: int) -> None:
        """Removes the readings of a meter that GRAINS and KEPT_MS do not need, and the meter with its last one."""
        within = "FROM usage_readings WHERE meter=:meter AND at_ms<:before"
        ends = f"SELECT min(at_ms) {within} GROUP BY at_ms/:grain UNION SELECT max(at_ms) {within} GROUP BY at_ms/:grain"
        with unsynced(self._database), transaction(self._database) as database:
            for age_ms, grain in GRAINS:
                old = {"meter": number, "before": now_ms - age_ms - grain, "grain": grain}
                database.execute(f"DELETE {within} AND at_ms NOT IN ({ends})", old)
            expired = {"meter": number, "before": now_ms - KEPT_MS}
            database.execute(f"DELETE {within} AND at_ms < (SELECT max(at_ms) {within})", expired)
            if database.execute("DELETE FROM usage_meters WHERE id=:meter AND last_ms<:before", expired).rowcount:
                database.execute(f"DELETE {within}", expired)

    def _up_to(self, number: int, at_ms: int, count: int) -> list[_Reading]:
        query = "SELECT at_ms, total FROM usage_readings WHERE meter=? AND at_ms<=? ORDER BY at_ms DESC LIMIT ?"
        return _readings(self._database.execute(query, (number, at_ms, count)))

    def _after(self, number: int, at_ms: int, count: int) -> list[_Reading]:
        query = "SELECT at_ms, total FROM usage_readings WHERE meter=? AND at_ms>? ORDER BY at_ms LIMIT ?"
        return _readings(self._database.execute(query, (number, at_ms, count)))


def _readings(rows: Iterable[tuple[int, bytes]]) -> list[_Reading]:
    return [_Reading(at_ms, Amounts.unpack(total)) for at_ms, total in rows]


def _between(before: _Reading, after: _Reading, at_ms: int) -> Amounts:
    return before.total.plus(after.total.beyond(before.total).times((at_ms - before.at_ms) / (after.at_ms - before.at_ms)))


def _is_needless(before: _Reading, reading: _Reading, after: _Reading) -> bool:
    """True if the reading follows from its neighbours, or all three are within one second."""
    pairs = zip(reading.total, _between(before, after, reading.at_ms), strict=True)
    return before.at_ms // SECOND_MS == after.at_ms // SECOND_MS or all(math.isclose(*pair, rel_tol=1e-12) for pair in pairs)
