"""Records the leaves that this node signed as a coordinator: one for each replica and term, also across restarts."""

import sqlite3
from collections.abc import Collection, Mapping

from veil.base.types import Digest, ReplicaKey, Term
from veil.model.store.database import transaction

TERMS_KEPT = 2
"""Leaves are kept for the present term and the one before, because nothing is signed for any other."""


class SignedLeaves:
    """Keeps the signed leaves. A leaf is recorded before its signature leaves the process."""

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
        """Records ``leaves`` for ``term``. Returns False, and records none, if a replica already has another leaf in that term.

        A leaf in ``instead_of``, and that of a ``vacant`` replica, may be replaced. It returns True again for the same leaves, so
        that a lost answer can be repeated.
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
