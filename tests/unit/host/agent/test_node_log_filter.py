"""Names and digits stay in the log; demand does not."""

import logging

import pytest

from veil.host.agent.node_log_filter import HIDDEN, REMEMBERED, FigureFilter
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Resources

MEMORY_BYTES = 64 << 20


def of(cpu_milli: int = 250, memory_bytes: int = MEMORY_BYTES) -> Resources:
    return Resources(containers={"main": ContainerResources(cpu_milli=cpu_milli, memory_bytes=memory_bytes)})


@pytest.fixture
def figures() -> FigureFilter:
    made = FigureFilter()
    made.learn([of()])
    return made


@pytest.mark.parametrize(
    "text",
    [
        "image veil.dev/busybox:1: Cannot connect to host veil.dev:443",
        "container ve12b653110eaff250-g1-r0-hello ended with 137",
        "10.77.0.250:250 refused sha256:64" + "0" * 62,
        "failed 250 times",
        "64 of 250 are there",
    ],
)
def test_names_ports_codes_and_counts_stay(figures: FigureFilter, text: str) -> None:
    assert figures.without(text) == text


@pytest.mark.parametrize(
    "text",
    [f"limit {MEMORY_BYTES}", f"({MEMORY_BYTES} bytes)", "limit 64MiB", "64 MiB", "at least 250m", "0.25 cores", "25000"],
)
def test_a_figure_is_left_out_in_every_spelling(figures: FigureFilter, text: str) -> None:
    assert HIDDEN in figures.without(text)
    assert not set("123456789") & set(figures.without(text))


def test_a_record_loses_them_in_what_it_quotes_and_in_its_traceback(figures: FigureFilter) -> None:
    try:
        raise ValueError(f"{MEMORY_BYTES}")
    except ValueError as error:
        why = (type(error), error, error.__traceback__)
    record = logging.LogRecord("x", logging.ERROR, "x.py", 1, "%s failed %d times", (f"{MEMORY_BYTES} bytes", 250), why)
    assert figures.filter(record)
    assert record.getMessage() == f"{HIDDEN} bytes failed 250 times"
    assert str(MEMORY_BYTES) not in logging.Formatter().format(record)


def test_it_does_not_grow_without_end(figures: FigureFilter) -> None:
    figures.learn(of(cpu_milli=number, memory_bytes=0) for number in range(1, REMEMBERED))
    assert len(figures._figures) == REMEMBERED
