"""A node's work does not grow with the square. Work is counted in executed lines of ``veil``, which no machine changes."""

import json

import pytest

from bench import growth
from bench.made_up import in_virtual_time
from tests.doubles.lines import lines_counted


def write_lines(objects: int) -> dict[str, float]:
    with lines_counted() as meter:
        return in_virtual_time(growth.write_costs(objects, writes=5, meter=meter))


def home_lines(nodes: int, replicas: int) -> dict[str, float]:
    with lines_counted() as meter:
        return in_virtual_time(growth.home_load(nodes, replicas, periods=1, meter=meter))["steady"]


def test_a_write_costs_the_same_among_many_objects() -> None:
    few, many = write_lines(10), write_lines(300)
    assert all(many[kind] < 1.2 * few[kind] for kind in ("ConfigMap", "Workload")), (few, many)
    assert many["Service"] - few["Service"] < 100 * 100, "each of 100 names is only handed to the carrier again"


def test_a_question_about_names_costs_the_same_among_many_replicas() -> None:
    few, many = home_lines(11, 10), home_lines(11, 60)
    assert many["names"] < 1.2 * few["names"], (few, many)


@pytest.mark.long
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
    assert [set(each) for each in found["write_cpu_ms"].values()] == [{"ConfigMap", "Workload", "Service"}] * 3
    assert all(found["home_cores"][state]["all"] > 0 for state in ("steady", "changing"))
