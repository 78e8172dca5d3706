"""Reconstructs the projection's tables as of an earlier block, from the records that undo later blocks."""

import sqlite3
from typing import Any

import msgspec

from veil.store.tables import ORGANISATIONS, OWNER_ROLES, Row, Table, Tables
from veil.types import Address


class Past:
    """``block``: how far back; what is older than ``floor`` cannot be told any more, and counts as the same."""

    def __init__(self, database: sqlite3.Connection, block: int) -> None:
        self._database = database
        self._tables = Tables(database)
        floor = database.execute("SELECT value FROM meta WHERE name='floor'").fetchone()
        self.is_exact = floor is None or block >= floor[0]
        """Whether everything is as it was then, and not as some time later."""
        self._block = block

    def read(self, table: Table, *key: Any) -> Row | None:
        """The row with that primary key; None for none."""
        found = self._database.execute(
            "SELECT before FROM undo WHERE block > ? AND tab = ? AND key = ? ORDER BY n LIMIT 1",
            (self._block, table.name, msgspec.msgpack.encode(key)),
        ).fetchone()
        if found is None:
            return self._tables.read(table, *key)
        before: Row | None = None if found[0] is None else msgspec.msgpack.decode(found[0], type=tuple[Any, ...])
        return before

    def organisation_of(self, account: Address) -> Address:
        row = self.read(ORGANISATIONS, account)
        return Address(row[1]) if row else account

    def owner_role(self, owner: Address) -> bytes:
        """The role that the address ``owner`` stood for; empty for none."""
        row = self.read(OWNER_ROLES, owner)
        return bytes(row[1]) if row else b""
