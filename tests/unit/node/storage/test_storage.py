"""After a churn each folder and table of a node is back at its size, or docs/internals/storage.md says how it grows."""

import asyncio
import re
import sqlite3
from collections import Counter
from contextlib import closing
from pathlib import Path

import pytest

from bench.made_up import in_virtual_time, made_up_cluster
from bench.year.churn import heap_of, run_batch
from tests.unit.secrecy.objects.sweeping import TEN_MINUTES_S, BlobFolder
from veil.cli.node_backup.contents import TABLE
from veil.cluster.channel import journal as channel_journal
from veil.model.manifest.schemas import ANCHORED_KINDS
from veil.model.store.journal.schema import MIGRATIONS
from veil.model.store.schema import STORE_SCHEMA
from veil.model.wire.codec import encode
from veil.model.wire.objects import KINDS, Body, Envelope
from veil.secrecy.objects.sweep import UNCLAIMED_S

PAGE = (Path(__file__).parents[4] / "docs/internals/storage.md").read_text()
DAY_S = 86_400
TABLES = "SELECT name FROM sqlite_master WHERE type = 'table'"


def listed_from(heading):
    """Returns the stores in the first column of all tables from ``heading`` on."""
    cells = re.findall(r"^\|(.*?)\|", PAGE[PAGE.index(f"## {heading}") :], re.MULTILINE)
    return set(re.findall(r"`([\w.:-]+)`", " ".join(cells)))


def sizes(directory):
    """Counts the entries of each folder, and the rows of each table. Events and Placements have bounds of their own."""
    counts = Counter(path.relative_to(directory).parts[0] for path in directory.glob("*/**/*"))
    for path in directory.glob("*.db"):
        with closing(sqlite3.connect(path)) as database:
            for (table,) in database.execute(TABLES).fetchall():
                rows = f"{table} WHERE kind NOT IN ('Event', 'Placement')" if table == "api_objects" else table
                counts[f"{path.name}:{table}"] = database.execute(f"SELECT count(*) FROM {rows}").fetchone()[0]
    return counts


def test_the_page_lists_exactly_the_folders_and_tables_of_a_node():
    names = {pattern.partition("/")[0] for _, patterns in TABLE for pattern in patterns.split()}
    stores = {name for name in names if re.fullmatch("[a-z-]+", name)}
    for file, scripts in (("store", [STORE_SCHEMA]), ("journal", MIGRATIONS), ("channel", channel_journal.MIGRATIONS)):
        with closing(sqlite3.connect(":memory:")) as database:
            database.executescript("".join(scripts))
            stores |= {f"{file}.db:{table}" for (table,) in database.execute(TABLES)}
    assert listed_from("Back at their size") == stores


def objects_of_every_kind(cluster, name):
    body = cluster._keep(encode(Body(spec={"homePeers": []})))
    yield cluster._anchor(Envelope(kind="Namespace", namespace="", name=name, uid=bytes(16), body=body))
    yield from (cluster.workload(name, 2), cluster.service(name), cluster.policy(name), cluster.config_map(name))
    for kind in set(ANCHORED_KINDS) - {"Namespace", "Workload", "Service", "NetworkPolicy", "ConfigMap"}:
        yield cluster._for_homes(kind, name, {})


async def churn(cluster, name):
    projection = cluster.parts.state.projection
    lasting = {row.object_id for row in projection.objects()}
    cluster.write(*objects_of_every_kind(cluster, name))
    await asyncio.sleep(10)
    rows = [row for row in projection.objects() if row.object_id not in lasting]
    assert {row.kind for row in rows} == {KINDS[kind] for kind in (*ANCHORED_KINDS, "Demand")}
    cluster.write(lambda writer: [writer.delete_object(row.kind, row.object_id) for row in rows])
    with projection.batch() as writer:
        writer.finalize("finalized", projection.tip().number)


@pytest.mark.long(in_ci=True)
def test_a_churn_of_every_kind_leaves_only_what_the_page_allows(tmp_path):
    async def run():
        async with made_up_cluster(tmp_path, 3) as cluster:
            clock = cluster.parts.local.clock
            blobs = BlobFolder(cluster.parts.state.mesh, tmp_path / "blobs", clock)
            cluster.write(cluster.config_map("lasting"))
            await asyncio.sleep(30)
            before = sizes(tmp_path)
            named = set(blobs)
            for number in range(3):
                await churn(cluster, f"churn-{number}")
            assert len(blobs) > len(named) + 3 * len(ANCHORED_KINDS)
            clock.start_s += UNCLAIMED_S
            cluster.write()
            with cluster.parts.state.projection.batch() as writer:
                writer.finalize("finalized", cluster.parts.state.projection.tip().number)
            await asyncio.sleep(TEN_MINUTES_S + 1)
            grown = sizes(tmp_path) - before
            assert {store: count for store, count in grown.items() if store not in listed_from("Bounded")} == {}
            assert set(blobs) == named

    in_virtual_time(run())


SMALL_LIMITS = {
    "veil.model.store.projection.OUTDATED_ROWS_MIN": 16,
    "veil.model.store.objects.WATCH_WINDOW_MIN_EVENTS": 1,
    "veil.secrecy.objects.reader.PLACEMENTS_SHOWN": 1,
    "veil.secrecy.placement.log.tails.ROWS_KEPT": 1,
    "veil.features.usage.orders.LINGER_S": 0,
}
"""The first churn reaches these."""

NOISE_BYTES = 8000
"""That is 14 bytes for each run of the longer churn: less than any entry takes."""


@pytest.mark.long(in_ci=True)
def test_ten_times_the_runs_leave_the_same_memory_and_only_the_log_grows(tmp_path, monkeypatch):
    for name, limit in SMALL_LIMITS.items():
        monkeypatch.setattr(name, limit)

    async def after_churn(cluster, batches):
        for number in batches:
            await run_batch(cluster, number, runs=8)
        for number in (1000, 1001):  # what has expired goes with the next change
            cluster.parts.local.clock.start_s += DAY_S
            await run_batch(cluster, number + batches[0], runs=8)
            await asyncio.sleep(120.037)  # between two ticks of the node's loops, so that none is at work
        return heap_of(cluster), sizes(tmp_path)

    async def run():
        async with made_up_cluster(tmp_path, 3) as cluster:
            return await after_churn(cluster, range(8)), await after_churn(cluster, range(8, 80))

    (heap, rows), (later_heap, later_rows) = in_virtual_time(run())
    grown = later_heap - heap
    assert grown.pop("_Window.events", 0) < heap["_Window.events"] / 2  # it has the last batch, whose number of events varies
    assert {name: size for name, size in grown.items() if size > NOISE_BYTES} == {}
    assert set(later_rows - rows) <= {"store.db:log", "store.db:undo", "store.db:blocks", "journal.db:usage_peaks"}
