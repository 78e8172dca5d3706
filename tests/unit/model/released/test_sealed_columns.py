"""No Secret's value is readable in store.db and journal.db, also where 0.8.0 has left it."""

import json
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from tests.doubles.disk_key import DISK_KEY
from veil.base.identity import DiskKey, Identity
from veil.errors import ConfigInvalid
from veil.model.released.sealed_columns import seal_columns
from veil.model.store.database import open_cache, open_durable
from veil.model.store.journal import Binding, Journal
from veil.model.store.journal.schema import MIGRATIONS
from veil.model.store.objects import ObjectStore
from veil.model.store.schema import STORE_SCHEMA, STORE_VERSION

CANARY = "okapi-canary"
OBJECT = {"kind": "Secret", "metadata": {"namespace": "team", "name": "db"}, "spec": {"password": CANARY * 1000}}
ROW = json.dumps(OBJECT).encode()
BINDING = Binding(
    object_id=bytes(32), generation=1, replica=0, state="bound", template=ROW, expires_s=0, workload="db", namespace="team"
)


def readable_in(directory: Path) -> set[str]:
    return {file.name for file in directory.iterdir() if CANARY.encode() in file.read_bytes()}


def store_in(directory: Path, key: DiskKey = DISK_KEY) -> closing[ObjectStore]:
    return closing(ObjectStore(directory / "store.db", reserve_rv=lambda count: 1, key=key))


def write_all(directory: Path) -> None:
    with store_in(directory) as store, closing(Journal(directory / "journal.db", DISK_KEY)) as journal:
        store.put(OBJECT)
        journal.bindings.put(BINDING)
        journal.task_objects.write([OBJECT])
        journal.hosted_tasks.write({"run": ROW})
        assert not readable_in(directory)


def assert_whole_and_sealed(directory: Path) -> None:
    with store_in(directory) as store, closing(Journal(directory / "journal.db", DISK_KEY)) as journal:
        assert store.get("Secret", "team", "db")["spec"] == OBJECT["spec"]
        assert journal.bindings.all() == [BINDING]
        assert journal.task_objects.of("team", "db") == [OBJECT]
        assert journal.hosted_tasks.all() == [ROW]
        assert not readable_in(directory)


def test_new_rows_are_sealed(tmp_path: Path) -> None:
    write_all(tmp_path)
    assert_whole_and_sealed(tmp_path)


def test_files_of_0_8_0_lose_their_plaintext_also_in_free_pages_and_logs(tmp_path: Path) -> None:
    (old := tmp_path / "old").mkdir()
    with (
        closing(open_cache(old / "store.db", STORE_SCHEMA, STORE_VERSION)) as store,
        closing(open_durable(old / "journal.db", MIGRATIONS[:12])) as journal,
    ):
        for database in (store, journal):
            database.execute("PRAGMA secure_delete=OFF")
            database.execute("CREATE TABLE earlier AS SELECT ?", (ROW * 50,))
            database.executescript("DROP TABLE earlier; PRAGMA wal_checkpoint")
        store.execute("INSERT INTO api_objects VALUES ('Secret', 'team', 'db', ?)", (ROW,))
        journal.execute("INSERT INTO bindings VALUES (zeroblob(32), 1, 0, 'bound', x'', x'', x'', ?, 0, 'db', 'team')", (ROW,))
        journal.execute("INSERT INTO task_objects VALUES ('team', 'db', -1, ?)", (ROW,))
        journal.execute("INSERT INTO hosted_tasks VALUES ('run', ?)", (ROW,))
        killed = shutil.copytree(old, tmp_path / "killed")
    assert readable_in(killed) == {"store.db", "store.db-wal", "journal.db", "journal.db-wal"}
    assert_whole_and_sealed(killed)


def test_the_next_start_finishes_what_a_full_disk_has_interrupted(caplog: pytest.LogCaptureFixture) -> None:
    rows = {"small": b"fits", "large": b"x" * 4040}
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as database:
        for table, row in rows.items():
            database.execute(f"CREATE TABLE {table} AS SELECT ? AS value", (row,))
        for pages, sealed_count in ((3, 1), (100, 2)):
            database.execute(f"PRAGMA max_page_count={pages}")
            seal_columns(database, DISK_KEY, dict.fromkeys(rows, "value"))
            stored = [value for (value,) in database.execute("SELECT * FROM small UNION ALL SELECT * FROM large")]
            assert [*map(DISK_KEY.open, stored)] == [*rows.values()]
            assert sum(value.startswith(DiskKey.TAG) for value in stored) == sealed_count
    assert caplog.text.count("Secrets may be readable") == 1


def test_another_key_opens_nothing(tmp_path: Path) -> None:
    write_all(tmp_path)
    other = Identity.generate().disk_key
    with store_in(tmp_path, other) as store, closing(Journal(tmp_path / "journal.db", other)) as journal:
        assert not store.list("Secret")
        with pytest.raises(ConfigInvalid, match="does not open"):
            journal.bindings.all()
