"""Records, on a committee member, the holders of replicas that run at most once."""

import sqlite3
from collections.abc import Iterable

from veil.store.database import transaction
from veil.types import Digest


class SingleRunProofs:
    """Keeps the encoded proof of each binding by the hash of its leaf."""

    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database

    def all(self) -> list[bytes]:
        return [proof for (proof,) in self._database.execute("SELECT proof FROM single_runs")]

    def put(self, leaf: Digest, proof: bytes) -> None:
        with transaction(self._database) as database:
            database.execute("INSERT OR REPLACE INTO single_runs VALUES (?, ?)", (leaf, proof))

    def remove(self, leaves: Iterable[Digest]) -> None:
        with transaction(self._database) as database:
            database.executemany("DELETE FROM single_runs WHERE leaf=?", [(leaf,) for leaf in leaves])
