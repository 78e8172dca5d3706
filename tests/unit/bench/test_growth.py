"""A node's work does not grow with the square. Work is counted in executed lines of ``veil``, which no machine changes."""

import json
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import FrameType
from typing import Any

import pytest

import veil
from bench import growth
from bench.made_up import in_virtual_time

PACKAGE = str(Path(veil.__file__).parent)


@contextmanager
def lines_counted() -> Iterator[growth.Meter]:
    """Yields a meter that counts from its first reading on."""
    count, before = 0, sys.gettrace()

    def line(frame: FrameType, event: str, _: Any) -> Any:
        nonlocal count
        count += 1
        return line

    def meter() -> float:
        sys.settrace(lambda frame, *_: line if frame.f_code.co_filename.startswith(PACKAGE) else None)
        return count

    try:
        yield meter
    finally:
        sys.settrace(before)


def write_lines(objects: int) -> dict[str, float]:
    with lines_counted() as meter:
        return in_virtual_time(growth.write_costs(objects, writes=5, meter=meter))


def home_lines(nodes: int, replicas: int) -> dict[str, float]:
    with lines_counted() as meter:
        return in_virtual_time(growth.home_load(nodes, replicas, periods=1, meter=meter))["steady"]


def test_a_write_costs_the_same_among_many_objects() -> None:
    few, many = write_lines(10), write_lines(300)
    assert all(many[kind] < 1.2 * few[kind] for kind in few), (few, many)


def test_a_question_about_names_costs_the_same_among_many_replicas() -> None:
    few, many = home_lines(11, 10), home_lines(11, 60)
    assert many["names"] < 1.2 * few["names"], (few, many)


def test_a_change_sends_as_many_bytes_among_many_replicas() -> None:
    few, many = (in_virtual_time(growth.home_load(11, replicas, periods=1))["changing"] for replicas in (50, 200))
    assert many["names_mb_s"] < 1.2 * few["names_mb_s"], (few, many)


@pytest.mark.long
def test_a_renewal_costs_the_same_among_many_nodes() -> None:
    few, many = home_lines(80, 10), home_lines(320, 10)
    assert many["renewals"] < 1.2 * few["renewals"], (few, many)


@pytest.mark.long
def test_the_shortest_form_gives_every_figure(capsys: pytest.CaptureFixture[str]) -> None:
    growth.main(["--short", "--json"])
    found = json.loads(capsys.readouterr().out)
    assert [set(each) for each in found["write_cpu_ms"].values()] == [{"ConfigMap", "Workload"}] * 3
    assert all(found["home_cores"][state]["all"] > 0 for state in ("steady", "changing"))
