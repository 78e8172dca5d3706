"""Opens the journal: one file, with one small class for each table.

A crash at any moment, power loss included, leaves it as of the last call that returned. A single call costs one sync of the
disk (about a millisecond on flash), so that hot paths reserve counters in blocks.
"""

import os
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from veil.base import presence
from veil.base.identity import DiskKey, Identity
from veil.errors import StorageUnavailable
from veil.model.released.sealed_columns import seal_columns
from veil.model.store.database import open_durable, transaction
from veil.model.store.journal.asked import QuestionCounts
from veil.model.store.journal.bindings import Bindings
from veil.model.store.journal.counters import Counters
from veil.model.store.journal.pending import PendingTransactions
from veil.model.store.journal.restarts import RestartCounts
from veil.model.store.journal.rounds import Rounds
from veil.model.store.journal.schema import MIGRATIONS
from veil.model.store.journal.shares import StoredShares
from veil.model.store.journal.signed import SignedLeaves
from veil.model.store.journal.single_runs import SingleRunProofs
from veil.model.store.journal.tasks import HostedTasks, TaskObjects
from veil.model.store.journal.usage import UsageMeters
from veil.model.store.journal.usage_peaks import UsagePeaks


class Journal:
    """Holds one node's journal. Use it from one thread only. Its calls raise StorageUnavailable if the disk cannot be written.

    ``key`` seals templates and tasks, which hold the values of Secrets.
    Raises StorageUnavailable, or ConfigInvalid when the file is damaged or newer than this program.
    """

    def __init__(self, path: Path, key: DiskKey) -> None:
        self._database: sqlite3.Connection = open_durable(path, MIGRATIONS)
        seal_columns(self._database, key, {"bindings": "template", "task_objects": "object", "hosted_tasks": "record"})
        self.counters = Counters(self._database)
        self.rounds = Rounds(self._database)
        self.question_counts = QuestionCounts(self._database)
        self.signed = SignedLeaves(self._database)
        self.single_runs = SingleRunProofs(self._database)
        self.bindings = Bindings(self._database, key)
        self.restarts = RestartCounts(self._database)
        self.shares = StoredShares(self._database)
        self.pending = PendingTransactions(self._database)
        self.task_objects = TaskObjects(self._database, key)
        self.hosted_tasks = HostedTasks(self._database, key)
        self.usage = UsageMeters(self._database)
        self.usage_peaks = UsagePeaks(self._database)
        self.id = self._identify()
        """16 random bytes, made with the file: a journal that was lost and created again has others."""

    def _identify(self) -> bytes:
        with transaction(self._database) as database:
            row = database.execute("SELECT id FROM identity").fetchone()
            if row is None:
                row = (os.urandom(16),)
                database.execute("INSERT INTO identity VALUES (?)", row)
        return bytes(row[0])

    def close(self) -> None:
        self._database.close()


def open_journal(directory: Path) -> Journal:
    """Opens the journal of the node in ``directory`` with its key, for a command. Raises what :class:`Journal` does."""
    return Journal(directory / "journal.db", Identity.load(directory / "peer.key").disk_key)


def id_of(path: Path) -> bytes | None:
    """Returns the :attr:`Journal.id` of the journal at ``path``; None if there is none.

    It changes nothing, so a node may be using the journal. Raises StorageUnavailable.
    """
    if not presence.exists(path):
        return None
    with read_only(path) as database:
        row = database.execute("SELECT id FROM identity").fetchone()
    return bytes(row[0]) if row else None


@contextmanager
def read_only(path: Path) -> Iterator[sqlite3.Connection]:
    """Opens the journal at ``path``, which a node may be using, for reading. Raises StorageUnavailable."""
    try:
        with closing(sqlite3.connect(f"{path.absolute().as_uri()}?mode=ro", uri=True)) as database:
            yield database
    except sqlite3.Error as error:
        raise StorageUnavailable(f"{path}: {error}", hint="run this as the node's own user") from error
