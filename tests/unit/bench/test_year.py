"""The year's bench finds a few bytes for each run, and names what holds them."""

import pytest

from bench.year import __main__ as year
from bench.year.churn import HeapGrowth
from bench.year.heap import measure_heap
from veil.model.store.ahead import Ahead


def test_the_heap_grows_under_the_name_of_what_holds_the_entries() -> None:
    ahead = Ahead()
    before = measure_heap(ahead)
    ahead.shown |= {(1, bytes([number]) * 32): None for number in range(100)}  # type: ignore[misc]
    grown = measure_heap(ahead) - before
    assert grown.keys() == {"Ahead.shown"}
    assert 100 * 100 < grown.total() < 100 * 300
    assert "Ahead.shown" not in measure_heap(ahead, without=[ahead.shown])


@pytest.mark.parametrize(("run_bytes", "heap_mb"), [(100, 54.6), (0, 2.0)])
def test_a_year_is_the_warm_up_and_what_its_runs_leave(run_bytes: int, heap_mb: float) -> None:
    assert year.heap_fields(HeapGrowth(2_000_000, run_bytes))["heap_mb"] == heap_mb
