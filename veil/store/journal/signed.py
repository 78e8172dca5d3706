"""Records the leaves that this node signed as a coordinator: one for each replica and term, also across restarts."""

import sqlite3
from collections.abc import Collection, Mapping

from veil.store.database import transaction
from veil.types import Digest, ReplicaKey, Term

TERMS_KEPT = 2
"""The present term and the one before: nothing is signed for any other."""


class SignedLeaves:
    """Written before a signature leaves the process."""

    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database

    def sign(
        self,
        term: Term,
        leaves: Mapping[ReplicaKey, Digest],
        *,
        instead_of: Collection[Digest] = (),
        vacant: Collection[ReplicaKey] = (),
    ) -> bool:
        """Take these for ``term``. False, and nothing is taken, when one of the replicas has another leaf in it, but for those of
        ``instead_of`` and of the ``vacant`` replicas.

        True again for the same leaves, so that a lost answer can be asked for anew.
        """
        with transaction(self._database) as database:
            database.execute("DELETE FROM signed_leaves WHERE term <= ?", (term - TERMS_KEPT,))
            for key, leaf in leaves.items():
                row = database.execute(
                    "SELECT leaf FROM signed_leaves WHERE object_id=? AND generation=? AND replica=? AND term=?", (*key, term)
                ).fetchone()
                if row is not None and row[0] != leaf and row[0] not in instead_of and key not in vacant:
                    return False
            rows = [(*key, term, leaf) for key, leaf in leaves.items()]
            database.executemany("INSERT OR REPLACE INTO signed_leaves VALUES (?, ?, ?, ?, ?)", rows)
            return True
