"""Seals the rows that 0.8.0 left readable, and removes their traces from the file.

SQLite's ``application_id`` becomes 1 last, so the next start finishes the work after a crash or on a full disk.
"""

import logging
import sqlite3
from collections.abc import Mapping

from veil.base.identity import DiskKey

logger = logging.getLogger(__name__)


def seal_columns(database: sqlite3.Connection, key: DiskKey, columns: Mapping[str, str]) -> None:
    """Seals one column of each named table, once for a file."""
    if database.execute("PRAGMA application_id").fetchone()[0]:
        return
    database.create_function("sealed", 1, lambda stored: stored if stored.startswith(key.TAG) else key.seal(stored))
    try:
        for table, column in columns.items():
            database.execute(f"UPDATE {table} SET {column} = sealed({column})")  # noqa: S608 - our own names
        database.execute("VACUUM")  # free pages and the gaps in used ones hold older rows
        is_read_elsewhere, _, _ = database.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()
        if not is_read_elsewhere:
            database.execute("PRAGMA application_id=1")
    except sqlite3.OperationalError as error:
        logger.warning("Secrets may be readable in the node's databases until it starts with more free disk space: %s", error)
