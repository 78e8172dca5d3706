"""The record of hours stays small, and exact at the edges of every period."""

import random
from contextlib import closing
from itertools import pairwise

import pytest

from tests.unit.features.task_pools.pool_world import journal_in
from veil.base.types import Figures, rfc3339
from veil.errors import InvalidInput
from veil.features.usage.messages import STEPS_MAX
from veil.features.usage.period import edges_of
from veil.features.usage.report import rows_of
from veil.model.store.database import open_durable
from veil.model.store.journal.amounts import DAY_MS, HOUR_MS, NOTHING, Amounts
from veil.model.store.journal.schema import MIGRATIONS
from veil.model.store.journal.usage import BORROWED, DISPUTED, KEPT_MS, LENT, UsageMeter, UsageSpan

NOW_MS = 1_798_807_425_678
"""2027-01-01T12:43:45.678Z"""
MACHINE, SPACE = b"m" * 32, b"n" * 16
METER = UsageMeter(LENT, MACHINE, SPACE, "lab")


@pytest.fixture
def journal(tmp_path):
    """Is a journal of 0.8.0, after its migration."""
    with closing(open_durable(tmp_path / "journal.db", MIGRATIONS[:12])) as old:
        old.execute("INSERT INTO counters VALUES ('kept', 7)")
    with closing(journal_in(tmp_path)) as journal:
        assert journal.counters.value("kept") == 7
        yield journal


def row_count(journal):
    return len(journal.usage.changes_ms(1, 0, 10**6))


def test_a_steady_load_takes_two_rows(journal):
    size = Amounts.of(Figures(cpu_milli=100, memory_bytes=1 << 29, gpu_count=2, disk_bytes=3 << 30))
    for since_ms, until_ms in pairwise(range(0, 2 * HOUR_MS, 30_001)):
        journal.usage.add(MACHINE, [UsageSpan(METER, since_ms, until_ms, size.times(30_001 / HOUR_MS))], until_ms)
    assert journal.usage.hours(1, (5, 5 + HOUR_MS))[0] == pytest.approx((0.1, 0.5, 2, 3))
    assert row_count(journal) <= 2


@pytest.mark.parametrize(("age_s", "lasts_ms"), [(60, 1000), (3 * 3600, 60_000), (3 * 86400, HOUR_MS), (500 * 86400, DAY_MS)])
def test_old_readings_go_and_no_report_changes(journal, age_s, lasts_ms):
    dice, first_ms = random.Random(age_s), NOW_MS - 1000 * age_s
    moments = sorted(dice.sample(range(first_ms, first_ms + 5 * lasts_ms), 300))
    spans = [UsageSpan(METER, *ends, Amounts(cpu=dice.randrange(3))) for ends in pairwise(moments)]
    journal.usage.add(MACHINE, spans, NOW_MS)
    journal.usage.thin(1, NOW_MS)
    assert row_count(journal) <= 2 * 6
    for edge_ms in edges_of(f"{age_s}s", f"{age_s - 7 * lasts_ms // 1000}s", NOW_MS):
        shares = (min(1, max(0, (edge_ms - span.since_ms) / (span.until_ms - span.since_ms))) * span.hours.cpu for span in spans)
        assert journal.usage.total_at(1, edge_ms).cpu == pytest.approx(sum(shares))
    journal.usage.thin(1, NOW_MS + KEPT_MS)
    assert (row_count(journal), journal.usage.meters(0, NOW_MS)) == (0, {})


def test_a_peak_holds_for_its_hours_and_one_more(journal):
    peaks = journal.usage_peaks
    for hour, cores in ((10.2, 8), (10.4, 1), (11.1, 1), (20.0, 0)):
        peaks.note(SPACE, int(hour * HOUR_MS), Amounts(cpu=cores))
    assert peaks.possible_hours(SPACE, 0, 100 * HOUR_MS).cpu == 2 * 8 + 9
    peaks.raise_since(SPACE, 19 * HOUR_MS, Amounts(cpu=2))
    assert peaks.possible_hours(SPACE, 18 * HOUR_MS, 22 * HOUR_MS).cpu == 1 + 3 * 2
    peaks.note(SPACE, 30 * HOUR_MS, NOTHING)
    for before, kept in ((29, {SPACE}), (31, set())):
        peaks.forget(SPACE, before * HOUR_MS)
        assert peaks.namespaces() == kept


def test_what_one_home_node_has_accepted_is_not_disputed():
    borrowed, disputed = ((UsageMeter(side, MACHINE, SPACE, "0x1", "left"), 0) for side in (BORROWED, DISPUTED))
    rows = rows_of([{borrowed: Amounts(cpu=1), disputed: Amounts(cpu=4)}, {borrowed: Amounts(cpu=5)}], 1, {})
    assert ([(row["organisation"], row["cpuHours"]) for row in rows[BORROWED]], rows[DISPUTED]) == ([("left", 5)], [])


@pytest.mark.parametrize(
    ("since", "until", "period"),
    [
        ("90m", "0s", "2027-01-01T11:13:45Z 2027-01-01T12:43:45Z"),
        ("30d", "1d", "2026-12-02T12:00:00Z 2026-12-31T12:43:00Z"),
        ("2026-11", "2026-12-01", "2026-11-01T00:00:00Z 2026-12-01T00:00:00Z"),
        ("2026-11-01T00:00+01:00", "9999-12", "2026-10-31T23:00:00Z 2027-01-01T12:43:45Z"),
        ("0001-01-01", "2027-01-01T08:00:00Z", "2016-12-24T00:00:00Z 2027-01-01T08:00:00Z"),
    ],
)
def test_a_period_is_durations_or_dates(since, until, period):
    edges = edges_of(since, until, NOW_MS)
    assert f"{rfc3339(edges[0] / 1000)} {rfc3339(edges[-1] / 1000)}" == period
    assert len(edges) <= STEPS_MAX + 1


@pytest.mark.parametrize("since", ["", "yesterday", "-1h", "2026", "2026-13", "2030-01-01", "0s", "nan"])
def test_any_other_period_is_refused(since):
    with pytest.raises(InvalidInput):
        edges_of(since, "0s", NOW_MS)
