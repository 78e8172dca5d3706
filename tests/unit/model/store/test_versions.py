"""What a node keeps of ``store.db`` when it is updated."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from veil.base.types import ClusterId
from veil.model.store.projection import Projection
from veil.model.wire.policy import ClusterPolicy, write_policy

CLUSTER = ClusterId(bytes(32))


@pytest.mark.parametrize(
    ("written_by", "least", "is_kept"),
    [
        (None, (0, 0, 0), True),
        (None, (0, 3, 0), True),
        (None, (0, 4, 0), False),
        ("0.4.0.dev1", (0, 4, 0), True),
        ("0.4.0.dev1", (0, 5, 0), False),
    ],
)
def test_rows_stay_unless_their_writer_was_too_old_for_the_cluster(
    tmp_path: Path, written_by: str | None, least: tuple[int, int, int], is_kept: bool
) -> None:
    path, policy = tmp_path / "store.db", write_policy(ClusterPolicy(least_version=least))
    with closing(Projection(path, CLUSTER)) as projection, projection.batch() as writer:
        writer.put_policy(policy)
    with closing(sqlite3.connect(path)) as database, database:
        database.execute("DELETE FROM meta WHERE name = 'version'")
        database.executemany("INSERT INTO meta VALUES ('version', ?)", [(written_by,)] if written_by else [])
    with closing(Projection(path, CLUSTER)) as projection:
        assert projection.policy() == (policy if is_kept else b"")
        with projection.batch() as writer:
            writer.put_policy(policy)
    with closing(Projection(path, CLUSTER)) as projection:
        assert projection.policy() == policy, "one version empties it once"
