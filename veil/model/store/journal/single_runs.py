"""Records, on a committee member, the holders of replicas that run at most once."""

import sqlite3
from collections.abc import Iterable

from veil.base.types import Digest
from veil.model.store.database import transaction


class SingleRunProofs:
    """Keeps the encoded proof of each binding by the hash of its leaf, and whether its replica has succeeded."""

    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database

    def all(self) -> list[tuple[bytes, bool]]:
        return [
            (proof, bool(succeeded)) for proof, succeeded in self._database.execute("SELECT proof, succeeded FROM single_runs")
        ]

    def put(self, leaf: Digest, proof: bytes, *, succeeded: bool) -> None:
        with transaction(self._database) as database:
            database.execute("INSERT OR REPLACE INTO single_runs VALUES (?, ?, ?)", (leaf, proof, succeeded))

    def remove(self, leaves: Iterable[Digest]) -> None:
        with transaction(self._database) as database:
            database.executemany("DELETE FROM single_runs WHERE leaf=?", [(leaf,) for leaf in leaves])
