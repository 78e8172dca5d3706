"""Reconstructs the projection's tables as of an earlier block, from the records that undo later blocks."""

import sqlite3
from typing import Any

import msgspec

from veil.base.types import Address
from veil.model.store.tables import ORGANISATIONS, OWNER_ROLES, Row, Table, Tables


class Past:
    """Reads the tables as they were after ``block``.

    Undo records reach back only so far. Any older block shows the oldest state that they have.
    """

    def __init__(self, database: sqlite3.Connection, block: int) -> None:
        self._database = database
        self._tables = Tables(database)
        self._block = block

    def read(self, table: Table, *key: Any) -> Row | None:
        """Returns the row that had this primary key, or None."""
        undo_row = self._database.execute(
            "SELECT before FROM undo WHERE block > ? AND tab = ? AND key = ? ORDER BY n LIMIT 1",
            (self._block, table.name, msgspec.msgpack.encode(key)),
        ).fetchone()
        if undo_row is None:
            return self._tables.read(table, *key)
        before: Row | None = None if undo_row[0] is None else msgspec.msgpack.decode(undo_row[0], type=tuple[Any, ...])
        return before

    def organisation_of(self, account: Address) -> Address:
        row = self.read(ORGANISATIONS, account)
        return Address(row[1]) if row else account

    def owner_role(self, owner: Address) -> bytes:
        """Returns the role that the address ``owner`` stood for; empty for none."""
        row = self.read(OWNER_ROLES, owner)
        return bytes(row[1]) if row else b""
