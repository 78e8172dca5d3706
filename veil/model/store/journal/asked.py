"""Counts each payer's replicas that this node recently helped to decide on: each decision reveals a little about nodes.

A payer has an allowance for each hour, and begins with that of a day. What it does not use adds up for a week, so that a rollout,
or a dead node's replicas, need not wait.

A new template counts as one replica more: replicas of different sizes reveal twice as much as those of one size
(``python -m bench.leakage``). A question that repeats one of the last day draws on a second allowance, or a workload that finds
no place would hold up new ones. It counts once, however many replicas it is about.

Where marks are sealed, a question reveals as much as it has marks. Each new replica pays for one, so the follow-up decisions of a
workload cost nothing more; every mark beyond those counts as a replica.
"""

import sqlite3
from collections.abc import Sequence
from dataclasses import dataclass

from veil.base.types import ReplicaKey
from veil.model.store.database import transaction

HOUR_S = 3600
SAVED_HOURS = 7 * 24
FIRST_HOURS = 24
"""How many hours' allowance a payer has at its first question."""

REMEMBERED_S = 24 * HOUR_S
"""For how long a replica is known to have been asked for."""

PAID_FOR_S = HOUR_S
"""How long after a workload's last decision its paid marks are kept."""


@dataclass(frozen=True, slots=True)
class _Price:
    """Says what a question costs."""

    again: bool
    """True if all its replicas were asked for before: then it takes from the second allowance."""
    cost: int
    paid_marks: int = 0
    """How many paid marks the workload has left afterwards."""


class QuestionCounts:
    """Counts questions about the replicas of one workload at a time; ``marks`` is None in an epoch that does not seal them."""

    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database

    def allows(self, payer: bytes, replicas: Sequence[ReplicaKey], per_hour: int, now_s: int, marks: int | None = None) -> bool:
        """True if the payer's allowance permits a decision about ``replicas``.

        A question may exceed what is left: then the next one waits longer, unless it costs nothing.
        """
        price = self._price(replicas, now_s, marks)
        return not price.cost or self._used(payer, price.again, per_hour, now_s) < per_hour * SAVED_HOURS

    def take(self, payer: bytes, replicas: Sequence[ReplicaKey], per_hour: int, now_s: int, marks: int | None = None) -> None:
        """Charges the payer for a decision about ``replicas``. That is on disk when it returns."""
        price = self._price(replicas, now_s, marks)
        used = self._used(payer, price.again, per_hour, now_s) + price.cost
        with transaction(self._database) as database:
            database.execute("DELETE FROM asked WHERE at_s <= ?", (now_s - REMEMBERED_S,))
            database.executemany("INSERT OR REPLACE INTO asked VALUES (?, ?, ?, ?)", [(*replica, now_s) for replica in replicas])
            database.execute("INSERT OR REPLACE INTO allowances VALUES (?, ?, ?, ?)", (payer, price.again, used, now_s))
            if marks is not None:
                database.execute("DELETE FROM paid_marks WHERE at_s <= ?", (now_s - PAID_FOR_S,))
                paid = (*replicas[0][:2], price.paid_marks, now_s)
                database.execute("INSERT OR REPLACE INTO paid_marks VALUES (?, ?, ?, ?)", paid)

    def _price(self, replicas: Sequence[ReplicaKey], now_s: int, marks: int | None) -> _Price:
        query = "SELECT replica FROM asked WHERE object_id=? AND generation=? AND at_s > ?"
        known = {row[0] for row in self._database.execute(query, (*replicas[0][:2], now_s - REMEMBERED_S))}
        new = sum(key.replica not in known for key in replicas)
        cost = new + (not known)
        if marks is None:
            return _Price(not new, cost or 1)
        query = "SELECT marks FROM paid_marks WHERE object_id=? AND generation=? AND at_s > ?"
        (paid,) = self._database.execute(query, (*replicas[0][:2], now_s - PAID_FOR_S)).fetchone() or (0,)
        left = paid + new - marks
        return _Price(not new, cost + max(0, -left), max(0, left))

    def _used(self, payer: bytes, again: bool, per_hour: int, now_s: int) -> float:
        """Returns how much of a week's allowance the payer has used up. Each hour gives ``per_hour`` of it back."""
        query = "SELECT used, at_s FROM allowances WHERE namespace=? AND again=?"
        used, at_s = self._database.execute(query, (payer, again)).fetchone() or (per_hour * (SAVED_HOURS - FIRST_HOURS), now_s)
        return max(0.0, float(used) - per_hour * max(0, now_s - at_s) / HOUR_S)
