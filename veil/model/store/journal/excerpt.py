"""Copies those tables of a journal that can be restored in an older state without harm.

The copy has no id, so each node that opens it has a new journal, and the registry gives it no share of the present keys.
"""

import sqlite3
from contextlib import closing
from pathlib import Path

from veil.errors import ConfigInvalid
from veil.model.store.journal.journal import read_only
from veil.model.store.journal.schema import MIGRATIONS

KEPT_TABLES = ("counters", "usage_meters", "usage_readings", "usage_machines", "usage_peaks")


def excerpt_of(path: Path) -> bytes:
    """Returns a journal's file with the KEPT_TABLES as of one moment. Raises StorageUnavailable, ConfigInvalid."""
    with read_only(path) as journal, closing(sqlite3.connect(":memory:")) as excerpt:
        journal.execute("BEGIN")
        if (version := journal.execute("PRAGMA user_version").fetchone()[0]) > len(MIGRATIONS):
            raise ConfigInvalid(f"a newer release has written {path}", hint="run the node's own `veil`")
        excerpt.executescript(f"{''.join(MIGRATIONS[:version])} PRAGMA user_version={version};")
        present = {name for (name,) in excerpt.execute("SELECT name FROM sqlite_master")}
        for table in present.intersection(KEPT_TABLES):
            rows = journal.execute(f"SELECT * FROM {table}")  # noqa: S608 - a name from above
            excerpt.executemany(f"INSERT INTO {table} VALUES ({','.join('?' * len(rows.description))})", rows)  # noqa: S608
        excerpt.commit()
        return excerpt.serialize()
