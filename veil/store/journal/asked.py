"""How many replicas of each namespace this node has helped to decide about of late: each answer tells something of others' nodes.

A namespace has an allowance for each hour. What it does not use adds up for a week, so that a rollout, or a dead node's
replicas, need not wait. A new template counts as one replica more: replicas of different sizes tell twice as much as those of one
(``python -m bench.leakage``). What was asked for within a day and is asked for again has an allowance of its own, or a workload
that finds no place would hold up what is new. Such a question counts once, whatever it is about: it is the same again.
"""

import sqlite3
from collections.abc import Sequence

from veil.store.database import transaction
from veil.types import ReplicaKey

HOUR_S = 3600
SAVED_HOURS = 7 * 24
REMEMBERED_S = 24 * HOUR_S
"""For how long a replica is known to have been asked for."""


class QuestionCounts:
    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database

    def allows(self, replicas: Sequence[ReplicaKey], per_hour: int, now_s: int) -> bool:
        """Whether these, of one workload, may be decided about. The last question may go over: then the next waits longer."""
        again, _ = self._cost(replicas, now_s)
        return self._used(replicas[0].object_id[:16], again, per_hour, now_s) < per_hour * SAVED_HOURS

    def take(self, replicas: Sequence[ReplicaKey], per_hour: int, now_s: int) -> None:
        """They are decided about. Durable once it returns."""
        again, cost = self._cost(replicas, now_s)
        namespace = replicas[0].object_id[:16]
        used = self._used(namespace, again, per_hour, now_s) + cost
        with transaction(self._database) as database:
            database.execute("DELETE FROM asked WHERE at_s <= ?", (now_s - REMEMBERED_S,))
            database.executemany("INSERT OR REPLACE INTO asked VALUES (?, ?, ?, ?)", [(*replica, now_s) for replica in replicas])
            database.execute("INSERT OR REPLACE INTO allowances VALUES (?, ?, ?, ?)", (namespace, again, used, now_s))

    def _cost(self, replicas: Sequence[ReplicaKey], now_s: int) -> tuple[bool, int]:
        """Whether all were asked for before, and what it takes from that allowance."""
        query = "SELECT replica FROM asked WHERE object_id=? AND generation=? AND at_s > ?"
        known = {row[0] for row in self._database.execute(query, (*replicas[0][:2], now_s - REMEMBERED_S))}
        new = sum(one.replica not in known for one in replicas)
        return not new, new + (not known) or 1

    def _used(self, namespace: bytes, again: bool, per_hour: int, now_s: int) -> float:
        """Of what was saved up: an hour gives ``per_hour`` of it back."""
        query = "SELECT used, at_s FROM allowances WHERE namespace=? AND again=?"
        used, at_s = self._database.execute(query, (namespace, again)).fetchone() or (0.0, now_s)
        return max(0.0, float(used) - per_hour * max(0, now_s - at_s) / HOUR_S)
