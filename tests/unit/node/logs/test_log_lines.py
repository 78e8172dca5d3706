"""A node's log: its two forms, no flood, and a condition for what nobody foresaw."""

import asyncio
import json
import logging
import sys
import tracemalloc
from collections.abc import Iterator

import pytest

from tests.doubles.clocks import HandClock
from veil.base.output.log_format import LOG_TEXT_MAX_CHARS, Lines
from veil.errors import MeshUnavailable
from veil.host.agent.node_log_filter import FigureFilter
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Resources
from veil.node.conditions import faults
from veil.node.conditions.faults import Faults
from veil.node.log_lines import BURST, QUIET_S, FloodFilter, JournalHandler, JsonFormatter


@pytest.fixture
def clock() -> HandClock:
    return HandClock(100.0)


class Kept(logging.Handler):
    def __init__(self) -> None:
        super().__init__()
        self.lines: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        self.lines.append(self.format(record))


@pytest.fixture
def log(clock: HandClock) -> Iterator[tuple[logging.Logger, list[str], Faults]]:
    """A logger, what is written of it, and what is remembered."""
    logger, kept, found = logging.getLogger("veil.test"), Kept(), Faults(clock.monotonic_s)
    kept.addFilter(FloodFilter(clock.monotonic_s))
    logger.setLevel(logging.INFO)
    for handler in (kept, found):
        logger.addHandler(handler)
    yield logger, kept.lines, found
    for handler in (kept, found):
        logger.removeHandler(handler)


Log = tuple[logging.Logger, list[str], Faults]


def test_the_same_text_comes_once_a_second(log: Log, clock: HandClock) -> None:
    logger, lines, _ = log
    for _ in range(351):
        logger.info("meshd: the same")
        clock.time_s += 1 / 349.5
    assert lines == ["meshd: the same", "meshd: the same (and 349 lines like this one)"]


def test_a_text_that_keeps_coming_comes_ever_more_rarely(log: Log, clock: HandClock) -> None:
    logger, lines, _ = log
    for _ in range(600):
        logger.info("containerd does not answer")
        clock.time_s += 1.4
    assert 15 <= len(lines) <= 22
    clock.time_s += QUIET_S
    logger.info("containerd does not answer")
    assert len(lines) <= 23


def test_warnings_that_differ_come_in_bursts_and_then_once_a_second(log: Log, clock: HandClock) -> None:
    logger, lines, _ = log
    for number in range(1000):
        logger.warning("round %d failed", number)
        clock.time_s += 0.01
    assert BURST + 9 <= len(lines) <= BURST + 11
    assert "lines like this one" in lines[-1]
    logger.warning("something else")
    assert lines[-1] == "something else"


def test_ordinary_lines_that_differ_all_come(log: Log) -> None:
    logger, lines, _ = log
    for number in range(200):
        logger.info("round %d bound", number)
    assert len(lines) == 200


def test_a_line_that_stands_for_others_has_no_confidential_figure(log: Log, clock: HandClock) -> None:
    logger, lines, _ = log
    figures = FigureFilter()
    figures.learn([Resources(containers={"main": ContainerResources(cpu_milli=1250)})])
    logger.handlers[0].addFilter(figures)
    for _ in range(3):
        logger.warning("it failed: %s", "1250m is too much")
        clock.time_s += 0.6
    assert lines == ["it failed: …m is too much", "it failed: …m is too much (and 1 lines like this one)"]


def quoting(text: str) -> logging.LogRecord:
    return logging.LogRecord("veil.x", logging.WARNING, "x.py", 1, "dropped: %s", (text,), None)


def test_long_texts_of_a_peer_are_not_remembered() -> None:
    flood = FloodFilter()
    tracemalloc.start()
    for number in range(20):
        flood.filter(quoting(str(number) * 1_000_000))
    held_bytes, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert held_bytes < 1_000_000


def failing(text: str) -> logging.LogRecord:
    """Returns a record with a traceback, after the filter that a node has."""
    record = logging.LogRecord("veil.x", logging.ERROR, "x.py", 1, "failed", (), (ValueError, ValueError(text), None))
    FigureFilter().filter(record)
    return record


@pytest.mark.parametrize("formatter", [Lines(), JsonFormatter()], ids=["text", "json"])
def test_a_long_message_or_traceback_loses_its_middle(formatter: logging.Formatter) -> None:
    longest = "y" * (LOG_TEXT_MAX_CHARS - len("dropped: "))
    assert longest in formatter.format(quoting(longest))
    for record in (quoting(longest * 100 + "end"), failing(longest * 100 + "end")):
        written = formatter.format(record)
        assert len(written) < LOG_TEXT_MAX_CHARS + 200
        assert "characters left out] y" in written
        assert "yend" in written


def test_an_error_cannot_forge_a_line_behind_a_filter() -> None:
    lines = Lines().format(failing("a\nERROR forged \x1b[2J")).splitlines()
    assert len(lines) == 3
    assert all(line.startswith("  ") and line.isprintable() for line in lines[1:])


@pytest.mark.parametrize("character", ["\U0001f600", "\U000e0041"], ids=["four bytes", "escaped"])
def test_the_journal_has_no_line_to_split(character: str) -> None:
    handler = JournalHandler()
    handler.setFormatter(Lines())
    record = quoting(character * 15_000)
    first_line, *others = handler.format(record).split("\n")
    assert max(len(line.encode()) for line in (first_line, *others)) < 48 * 1024
    assert first_line + "".join(line[len("<4>  ") :] for line in others) == f"<4>{Lines().format(record)}"
    assert {line[: len("<4>  ")] for line in others} == {"<4>  "}


def test_a_long_json_record_that_fits_the_journal_stays_whole() -> None:
    handler = JournalHandler()
    handler.setFormatter(JsonFormatter())
    assert json.loads(handler.format(quoting("y" * 15_000)).removeprefix("<4>"))["message"].endswith("y" * 15_000)


def test_json_is_one_object_a_line_with_the_traceback() -> None:
    try:
        raise KeyError("config")
    except KeyError:
        record = logging.LogRecord("veil.x", logging.ERROR, "x.py", 1, "image %s:\nü\x9b2J", ("a:1",), sys.exc_info())
    (line,) = JsonFormatter().format(record).splitlines()
    told = json.loads(line)
    assert (told["level"], told["logger"], told["message"]) == ("ERROR", "veil.x", "image a:1:\nü\x9b2J")
    assert line.isprintable()
    assert "ü" in line
    assert told["exception"].endswith("KeyError: 'config'")
    assert told["time"][19] == "."


def test_what_nobody_foresaw_is_a_problem_for_a_while(log: Log, clock: HandClock) -> None:
    logger, _, found = log
    logger.error("away", exc_info=MeshUnavailable("away"))
    assert found.problem == ""
    for _ in range(3):
        try:
            raise KeyError("a secret")
        except KeyError:
            logger.exception("it failed")
    assert found.problem.startswith("KeyError in test_what_nobody_foresaw_is_a_problem_for_a_while (test_log_lines.py:")
    assert ", 3 times: " in found.problem
    assert "secret" not in found.problem
    clock.time_s += faults.SHOWN_S + 1
    assert found.problem == ""


async def test_a_task_whose_result_nobody_takes_is_one_too(clock: HandClock) -> None:
    async def fails() -> None:
        raise KeyError("config")

    found = Faults(clock.monotonic_s)
    logging.getLogger().addHandler(found)
    try:
        asyncio.get_running_loop().create_task(fails())
        await asyncio.sleep(0.01)
    finally:
        logging.getLogger().removeHandler(found)
    assert found.problem.startswith("KeyError in fails")
