"""Stores the ledgers and what this node has signed in ``channel.db``, which is made when the cluster has a channel.

The file is never deleted, and must outlive a crash: a home node that forgot what it signed could sign for another update under
the same number, which costs its stake. So an update is on disk before the node signs it. A node whose file was lost asks others
where the ledgers end, and skips the numbers for which it may have signed before (:meth:`ChannelJournal.pass_over`).
"""

import logging
from collections.abc import Collection
from pathlib import Path

from veil.base.types import Address, NamespaceId, ObjectId
from veil.cluster.channel.ledger import Key, Ledger, key_bytes
from veil.errors import WireInvalid
from veil.model.store.database import open_durable, transaction
from veil.model.wire.channel import Attested, Row, Update
from veil.model.wire.codec import decode, digest, encode

log = logging.getLogger(__name__)

FILE = "channel.db"

NO_BLOCK = -1

MIGRATIONS = (
    """
    CREATE TABLE channel (address TEXT NOT NULL, is_new INTEGER NOT NULL);
    CREATE TABLE ledgers (namespace BLOB PRIMARY KEY, floor INTEGER NOT NULL, head BLOB NOT NULL) WITHOUT ROWID;
    CREATE TABLE objects (namespace BLOB, key BLOB, object BLOB NOT NULL, PRIMARY KEY (namespace, key));
    CREATE TABLE signed (namespace BLOB PRIMARY KEY, number INTEGER NOT NULL, attested BLOB NOT NULL) WITHOUT ROWID;
    """,
    """
    CREATE TABLE unchecked (namespace BLOB PRIMARY KEY) WITHOUT ROWID;
    INSERT INTO unchecked SELECT namespace FROM ledgers;
    """,
    """
    CREATE TABLE joined (namespace BLOB PRIMARY KEY, block INTEGER NOT NULL) WITHOUT ROWID;
    CREATE TABLE beginning (block INTEGER NOT NULL);
    INSERT INTO beginning SELECT -1 FROM channel WHERE NOT is_new;
    """,
)
"""A step that was released is never edited."""


class ChannelJournal:
    """Holds one node's journal. Every write is on disk before the call returns. Raises StorageUnavailable, ConfigInvalid."""

    def __init__(self, path: Path, channel: Address) -> None:
        self._database = open_durable(path, MIGRATIONS)
        with transaction(self._database) as database:
            row = database.execute("SELECT address, is_new FROM channel").fetchone()
            if row is None:
                row = (channel, 1)
                database.execute("INSERT INTO channel VALUES (?, ?)", row)
        self.channel = Address(row[0])
        """The journal's signatures are for this contract."""
        self.is_new = bool(row[1])
        """True until this node has learned from others what happened before the file was made."""
        beginning = self._database.execute("SELECT block FROM beginning").fetchone()
        self.first_block: int | None = beginning[0] if beginning else None
        """The newest block when this file was first used: an earlier one may be lost. None until the chain has been read."""
        self.joined: dict[NamespaceId, int] = dict(self._database.execute("SELECT namespace, block FROM joined").fetchall())
        """For each namespace that this node has joined as a home node, the block in which it became one."""

    def close(self) -> None:
        self._database.close()

    # this node as a home node on standby

    def begin(self, block: int) -> None:
        """Sets :attr:`first_block`, unless it is set."""
        if self.first_block is None:
            with transaction(self._database) as database:
                database.execute("INSERT INTO beginning VALUES (?)", (block,))
            self.first_block = block

    def join(self, namespace: NamespaceId, block: int) -> None:
        with transaction(self._database) as database:
            database.execute("INSERT OR REPLACE INTO joined VALUES (?, ?)", (namespace, block))
        self.joined[namespace] = block

    def leave(self, namespace: NamespaceId) -> None:
        with transaction(self._database) as database:
            database.execute("DELETE FROM joined WHERE namespace=?", (namespace,))
        del self.joined[namespace]

    # ledgers

    def ledgers(self) -> list[Ledger]:
        """Returns all stored ledgers. One that cannot be decoded counts as lost, so this node has to join its namespace again."""
        ledgers = []
        for namespace, floor, head in self._database.execute("SELECT namespace, floor, head FROM ledgers").fetchall():
            try:
                ledgers.append(Ledger(namespace, decode(head, Attested), floor, self._rows(namespace)))
            except WireInvalid as error:
                log.warning("the stored ledger of 0x%s is left out: %s", namespace.hex(), error.message)
                self.join(namespace, NO_BLOCK)
        return ledgers

    def unchecked(self) -> set[NamespaceId]:
        """Returns the namespaces whose ledgers an earlier release has stored (:mod:`veil.cluster.channel.reviewing`)."""
        return {row[0] for row in self._database.execute("SELECT namespace FROM unchecked")}

    def remove(self, ledger: Ledger) -> None:
        """Removes a ledger. The numbers for which this node has signed stay taken."""
        with transaction(self._database) as database:
            database.execute("DELETE FROM objects WHERE namespace=?", (ledger.namespace,))
            database.execute("DELETE FROM ledgers WHERE namespace=?", (ledger.namespace,))
            database.execute("DELETE FROM unchecked WHERE namespace=?", (ledger.namespace,))
            database.execute("UPDATE signed SET attested=x'' WHERE namespace=? AND number<=?", (ledger.namespace, ledger.number))

    def _rows(self, namespace: NamespaceId) -> dict[Key, Row]:
        rows = self._database.execute("SELECT object FROM objects WHERE namespace=?", (namespace,)).fetchall()
        decoded = [decode(row[0], Row) for row in rows]
        return {(row.kind, ObjectId(row.object_id)): row for row in decoded}

    def put(self, ledger: Ledger, changed: Collection[Key] | None = None) -> None:
        """Stores ``ledger``, which must have a head, in place of the one before.

        If given, only the ``changed`` objects differ. Otherwise the whole ledger counts as checked. Raises WireInvalid for a
        head that could not be read again.
        """
        assert ledger.head is not None, "a ledger without an update"
        head = encode(ledger.head)
        decode(head, Attested)
        keys = set(ledger.rows) if changed is None else changed
        with transaction(self._database) as database:
            if changed is None:
                database.execute("DELETE FROM objects WHERE namespace=?", (ledger.namespace,))
                database.execute("DELETE FROM unchecked WHERE namespace=?", (ledger.namespace,))
            for key in keys:
                row = ledger.rows.get(key)
                if row is None:
                    database.execute("DELETE FROM objects WHERE namespace=? AND key=?", (ledger.namespace, key_bytes(key)))
                else:
                    values = (ledger.namespace, key_bytes(key), encode(row))
                    database.execute("INSERT OR REPLACE INTO objects VALUES (?, ?, ?)", values)
            database.execute("INSERT OR REPLACE INTO ledgers VALUES (?, ?, ?)", (ledger.namespace, ledger.floor, head))

    # what this node signed

    def sign(self, proposal: Attested) -> Attested | None:
        """Reserves the proposal's number for its update, for ever.

        Returns None if the update has the number, now or from before. Otherwise it returns the proposal that took this number or
        a later one. If the number was skipped without an update (:meth:`pass_over`), it returns ``proposal`` itself.
        """
        update = proposal.update
        with transaction(self._database) as database:
            row = database.execute("SELECT number, attested FROM signed WHERE namespace=?", (update.namespace,)).fetchone()
            if row is not None and row[0] >= update.number:
                known = decode(row[1], Attested) if row[1] else None
                if known is not None and digest(known.update) == digest(update):
                    return None
                return known or proposal
            values = (update.namespace, update.number, encode(proposal))
            database.execute("INSERT OR REPLACE INTO signed VALUES (?, ?, ?)", values)
        return None

    def has_signed(self, update: Update) -> bool:
        """True if this update is the last one that this node has signed in its namespace."""
        return self.last_signed(update.namespace) == update

    def last_signed(self, namespace: NamespaceId) -> Update | None:
        row = self._database.execute("SELECT attested FROM signed WHERE namespace=?", (namespace,)).fetchone()
        return decode(row[0], Attested).update if row is not None and row[0] else None

    def signed(self) -> list[Attested]:
        """Returns the last proposal that this node signed in each namespace.

        Its writer may have stopped before it was certified.
        """
        rows = self._database.execute("SELECT attested FROM signed WHERE length(attested) > 0").fetchall()
        return [decode(row[0], Attested) for row in rows]

    def pass_over(self, numbers: Collection[tuple[bytes, int]]) -> None:
        """Blocks signing in these namespaces up to these numbers, and marks the journal as not new.

        An earlier, lost file may have recorded a signature for them.
        """
        with transaction(self._database) as database:
            for namespace, number in numbers:
                database.execute("INSERT OR IGNORE INTO signed VALUES (?, ?, x'')", (namespace, number))
            database.execute("UPDATE channel SET is_new=0")
        self.is_new = False
