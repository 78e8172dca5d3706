"""Keeps signed transactions until they are known to be in a block, so that a restarted node sends the same bytes again."""

import sqlite3
from dataclasses import dataclass

from veil.model.store.database import transaction


@dataclass(frozen=True, slots=True)
class PendingTransaction:
    """Holds a signed transaction. ``id`` is its hash in hexadecimal; ``description`` is for people; ``raw`` is what is sent."""

    id: str
    description: str
    raw: bytes


class PendingTransactions:
    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database

    def put(self, transaction_: PendingTransaction) -> None:
        """Records a transaction. The caller does that before it sends it."""
        row = (transaction_.id, transaction_.description, transaction_.raw)
        with transaction(self._database) as database:
            database.execute("INSERT OR REPLACE INTO pending VALUES (?, ?, ?)", row)

    def all(self) -> list[PendingTransaction]:
        return [PendingTransaction(*row) for row in self._database.execute("SELECT * FROM pending ORDER BY id")]

    def remove(self, id: str) -> None:
        """Forgets a transaction, if it is there."""
        with transaction(self._database) as database:
            database.execute("DELETE FROM pending WHERE id=?", (id,))
