"""Records tasks, which the chain does not have: those that this node's users have created, and those that run in its slots."""

import sqlite3
from collections.abc import Iterable, Mapping

import msgspec

from veil.base.identity import DiskKey
from veil.base.types import Obj, metadata_of
from veil.model.store.database import transaction, wipe


class TaskObjects:
    """Keeps the Workloads and Instances of tasks."""

    def __init__(self, database: sqlite3.Connection, key: DiskKey) -> None:
        self._database = database
        self._key = key

    def write(self, put: Iterable[Obj], removed: Iterable[Obj] = ()) -> None:
        """Removes, then inserts or replaces, in one transaction."""
        with transaction(self._database) as database:
            database.executemany("DELETE FROM task_objects WHERE namespace=? AND task=? AND replica=?", map(_key, removed))
            rows = ((*_key(obj), self._key.seal(msgspec.json.encode(obj))) for obj in put)
            database.executemany("INSERT OR REPLACE INTO task_objects VALUES (?, ?, ?, ?)", rows)

    def of(self, namespace: str, task: str) -> list[Obj]:
        """Returns a task's Workload, and then its Instances."""
        query = "SELECT object FROM task_objects WHERE namespace=? AND task=? ORDER BY replica"
        return [msgspec.json.decode(self._key.open(data)) for (data,) in self._database.execute(query, (namespace, task))]

    def names(self) -> list[tuple[str, str]]:
        """Returns namespace and name of each task, in the order of their last changes."""
        return self._database.execute("SELECT namespace, task FROM task_objects WHERE replica < 0 ORDER BY rowid").fetchall()


def _key(obj: Obj) -> tuple[str, str, int]:
    metadata = metadata_of(obj)
    spec = obj["spec"]
    return metadata["namespace"], spec.get("workload", metadata["name"]), spec.get("replica", -1)


class HostedTasks:
    """Keeps the encoded records of the runs that this node has accepted."""

    def __init__(self, database: sqlite3.Connection, key: DiskKey) -> None:
        self._database = database
        self._key = key
        self._has_written = False

    def write(self, put: Mapping[str, bytes], removed: Iterable[str] = ()) -> None:
        """Removes, then inserts or replaces, in one transaction."""
        with transaction(self._database) as database:
            database.executemany("DELETE FROM hosted_tasks WHERE instance=?", ((instance,) for instance in removed))
            rows = ((instance, self._key.seal(record)) for instance, record in put.items())
            database.executemany("INSERT OR REPLACE INTO hosted_tasks VALUES (?, ?)", rows)
        self._has_written = True

    def all(self) -> list[bytes]:
        """Returns the records in the order of their last changes."""
        return [self._key.open(record) for (record,) in self._database.execute("SELECT record FROM hosted_tasks ORDER BY rowid")]

    def wipe(self) -> None:
        """Wipes the templates that were replaced or removed from the disk."""
        if self._has_written:
            wipe(self._database)
            self._has_written = False
