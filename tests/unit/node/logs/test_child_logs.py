"""Warnings reach the journal as warnings, and no log file grows without a bound."""

import asyncio
import io
import logging
import os
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest

from veil.base.output.log_format import level_of
from veil.base.processes.log_files import LOG_MAX_BYTES
from veil.cluster.mesh.child import Child
from veil.host.services.carrier.lookups import Lookups
from veil.host.services.carrier.sites import Sites
from veil.host.services.state import SITES_LOG, CarrierState
from veil.node.child_logs import CONTROLLERS_LOG, READ_MAX_BYTES, ChildLogs
from veil.node.log_lines import JournalHandler, goes_to_journal


def use_journal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("JOURNAL_STREAM", f"{os.fstat(2).st_dev}:{os.fstat(2).st_ino}")


def test_an_inherited_variable_does_not_mean_the_journal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("JOURNAL_STREAM", "0:0")
    assert not goes_to_journal()


@pytest.mark.parametrize(("level", "priority"), [(logging.DEBUG, 7), (logging.INFO, 6), (logging.WARNING, 4), (logging.ERROR, 3)])
def test_each_line_of_a_record_has_its_priority(level: int, priority: int) -> None:
    JournalHandler(written := io.StringIO()).handle(logging.makeLogRecord({"levelno": level, "msg": "a", "exc_text": "  b"}))
    assert written.getvalue() == f"<{priority}>a\n<{priority}>  b\n"


def test_children_name_levels_in_several_ways() -> None:
    lines = [
        "WARNING veil: a",
        "ERROR:veil:a",
        "2026-01-02 03:04:05,678 INFO ERROR",
        "[ALERT]  (7) : a",
        "Traceback (",
        "an ERROR",
    ]
    assert [level_of(line, 0) for line in lines] == [30, 40, 20, 40, 40, 0]


async def test_new_warnings_are_passed_on_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    use_journal(monkeypatch)
    with (tmp_path / CONTROLLERS_LOG).open("ab", buffering=0) as child:
        child.write(b"ERROR old\n")
        logs = ChildLogs(tmp_path)
        flood = b"ERROR far back\n" + b"INFO ...\n" * (LOG_MAX_BYTES // 8)
        assert len(flood) > READ_MAX_BYTES
        for piece in (b"INFO a\nWARNING b\nERR", b"OR c\n  a frame\n", b"", flood, b"WARNING d\n"):
            child.write(piece)
            await logs.sync()
    passed = [(one.levelname, one.message) for one in caplog.records if one.name == ChildLogs.__module__]
    assert passed == [(line.split()[0], f"controllers.log: {line}") for line in ("WARNING b", "ERROR c", "WARNING d")]


async def test_a_file_is_bounded_under_its_writer(tmp_path: Path) -> None:
    with (tmp_path / CONTROLLERS_LOG).open("ab", buffering=0) as child:
        for piece in (b"a" * 2 * LOG_MAX_BYTES, b"b" * LOG_MAX_BYTES, b"c", b"d"):
            child.write(piece)
            await ChildLogs(tmp_path).sync()
    assert (tmp_path / CONTROLLERS_LOG).read_bytes() == b"d"
    assert (tmp_path / f"{CONTROLLERS_LOG}.1").read_bytes() == b"b" * (LOG_MAX_BYTES - 1) + b"c"


async def test_haproxys_file_is_bounded_without_a_node(tmp_path: Path) -> None:
    (tmp_path / SITES_LOG).write_bytes(bytes(LOG_MAX_BYTES + 1))
    await Sites(cast(Any, None), lambda: Lookups(CarrierState()), tmp_path).sync()
    assert (tmp_path / SITES_LOG).stat().st_size == 0


async def test_the_mesh_process_keeps_its_levels(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    stderr = asyncio.StreamReader()
    stderr.feed_data(b"WARNING a: b\nTraceback (\n  a frame\nKeyError: 1\nINFO a: b\n")
    stderr.feed_eof()
    await Child._copy_log(cast(Any, SimpleNamespace(stderr=stderr)))
    assert [one.levelno for one in caplog.records if one.message.startswith("meshd")] == [30, 40, 20, 40, 20]
