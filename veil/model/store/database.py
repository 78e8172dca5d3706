"""Opens this node's two SQLite files.

``store.db`` is a cache of what the chain and the other nodes say: whatever is wrong with it, it is deleted and rebuilt, so it
is not synced to disk at each commit. ``journal.db`` holds facts that nobody else has: each commit is on disk before it
returns, its schema is migrated, and a damaged one stops the node.
"""

import logging
import os
import sqlite3
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from veil.base import presence
from veil.errors import ConfigInvalid, StorageUnavailable

BUSY_TIMEOUT_S = 5.0
"""How long a writer waits for another connection of this node."""

_DAMAGED_HINT = (
    "move this file and its -wal and -shm files away, then start the node. Without journal.db it resets itself, which ends its "
    "tokens and approvals. Never restore an older copy of the file: the node would forget what it has decrypted or signed since, "
    "which can leak other nodes' capacity or cost your stake (docs/how-to/look-after-a-node.md)"
)

logger = logging.getLogger(__name__)


def open_cache(path: Path | None, schema: str, version: int) -> sqlite3.Connection:
    """Opens a cache with ``schema``. A file that is damaged or of another version is replaced by an empty one.

    Its owner alone can read it. With ``path`` None it is in memory. Raises StorageUnavailable when the place cannot be written.
    """
    try:
        return _open_cache(path, schema, version)
    except (sqlite3.DatabaseError, _OtherVersion) as error:
        if path is None or (isinstance(error, sqlite3.OperationalError) and not is_damaged(error)):
            raise StorageUnavailable(f"{path}: {error}", hint="free space on the disk, or mount it") from error
        logger.warning("%s is rebuilt: %s", path, error)
        for file in _files(path):
            file.unlink(missing_ok=True)
        return _open_cache(path, schema, version)


class _OtherVersion(Exception):
    pass


def is_damaged(error: BaseException) -> bool:
    return getattr(error, "sqlite_errorcode", 0) & 0xFF in (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB, sqlite3.SQLITE_ERROR)


def _open_cache(path: Path | None, schema: str, version: int) -> sqlite3.Connection:
    if path is not None:
        with suppress(OSError):  # what SQLite says of it is clearer
            _make_private(path)
    connection = _connect(path)
    try:
        connection.execute("PRAGMA synchronous=NORMAL")
        stored_version = connection.execute("PRAGMA user_version").fetchone()[0]
        if stored_version not in (0, version):
            raise _OtherVersion(f"its schema is version {stored_version}, this program's is {version}")
        connection.executescript(f"BEGIN IMMEDIATE; {schema} PRAGMA user_version={version}; COMMIT;")
    except BaseException:
        connection.close()
        raise
    return connection


def _connect(path: Path | None) -> sqlite3.Connection:
    connection = sqlite3.connect(path or ":memory:", isolation_level=None, timeout=BUSY_TIMEOUT_S)
    try:
        connection.execute("PRAGMA journal_mode=WAL")
        connection.execute("PRAGMA secure_delete=ON")
    except BaseException:
        connection.close()
        raise
    return connection


def open_durable(path: Path, migrations: Sequence[str]) -> sqlite3.Connection:
    """Opens a database whose commits survive power loss, and applies the missing ``migrations``. Only its owner can read it.

    Raises StorageUnavailable, or ConfigInvalid when the file is damaged or was written by a newer program.
    """
    try:
        _make_private(path)
        connection = _connect(path)
        try:
            if (mode := connection.execute("PRAGMA journal_mode").fetchone()[0]) != "wal":
                raise StorageUnavailable(
                    f"{path}: SQLite keeps no write-ahead log there (journal_mode is {mode})",
                    hint="put the node's directory (VEIL_DIR) on a disk of this machine",
                )
            connection.execute("PRAGMA synchronous=FULL")
            _migrate(connection, path, migrations)
        except BaseException:
            connection.close()
            raise
    except OSError as error:
        raise StorageUnavailable(
            f"{path}: {error}", hint="free space on the disk or mount it, and check the owner of the file"
        ) from error
    except sqlite3.OperationalError as error:
        raise StorageUnavailable(
            f"{path}: {error}", hint="free space on the disk or mount it, and check the owner of the file"
        ) from error
    except sqlite3.DatabaseError as error:
        raise ConfigInvalid(f"{path}: {error}", hint=_DAMAGED_HINT) from error
    return connection


def _make_private(path: Path) -> None:
    """Creates the database's file if need be, with mode 0600. SQLite gives the files that it makes beside it the same mode."""
    if not presence.exists(path):  # closing the file would release the locks of this process's other connections to it
        os.close(os.open(path, os.O_RDWR | os.O_CREAT, 0o600))
    for file in _files(path):
        if presence.exists(file):
            file.chmod(0o600)


def _files(path: Path) -> tuple[Path, Path, Path]:
    return path, path.with_name(path.name + "-wal"), path.with_name(path.name + "-shm")


def _migrate(connection: sqlite3.Connection, path: Path, migrations: Sequence[str]) -> None:
    version = connection.execute("PRAGMA user_version").fetchone()[0]
    if version > len(migrations):
        raise ConfigInvalid(f"{path} was written by a newer Veil (schema {version})", hint="install that version again")
    for number in range(version, len(migrations)):
        connection.executescript(f"BEGIN IMMEDIATE; {migrations[number]} PRAGMA user_version={number + 1}; COMMIT;")


def wipe(connection: sqlite3.Connection) -> None:
    """Removes deleted data from the disk now: its pages are overwritten, and the log beside the file is emptied.

    While another connection reads the log, that waits for the next call.
    """
    try:
        connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()
    except sqlite3.OperationalError as error:
        raise StorageUnavailable(f"the node's database cannot be written: {error}", hint="free space on the disk") from error


@contextmanager
def unsynced(connection: sqlite3.Connection) -> Iterator[None]:
    """Commits without syncing inside the block. Such commits survive a crash, but power loss only after :func:`sync`."""
    connection.execute("PRAGMA synchronous=NORMAL")
    try:
        yield
    finally:
        connection.execute("PRAGMA synchronous=FULL")


def sync(connection: sqlite3.Connection) -> None:
    """Makes all commits so far survive power loss. Raises StorageUnavailable.

    They are in the write-ahead log, or were synced when they left it. SQLite holds no lock on that file, which closing it here
    would release.
    """
    _, _, path = connection.execute("PRAGMA database_list").fetchone()
    try:
        with open(f"{path}-wal", "rb") as wal_file:
            os.fdatasync(wal_file.fileno())
    except OSError as error:
        raise StorageUnavailable(f"a write to the node's database failed: {error}", hint="check the disk") from error


@contextmanager
def transaction(connection: sqlite3.Connection) -> Iterator[sqlite3.Connection]:
    """Commits all of the block's statements, or none. Raises StorageUnavailable when the disk cannot be written."""
    try:
        connection.execute("BEGIN IMMEDIATE")
        try:
            yield connection
            connection.execute("COMMIT")
        except BaseException:
            if connection.in_transaction:
                connection.execute("ROLLBACK")
            raise
    except sqlite3.OperationalError as error:
        raise StorageUnavailable(f"a write to the node's database failed: {error}", hint="free space on the disk") from error
