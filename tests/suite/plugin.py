"""Notes what becomes of each test of a pytest process, for the suite's end (`pytest -p tests.suite.plugin --notes FILE`)."""

from collections.abc import Generator, Sequence
from pathlib import Path

import msgspec
import pytest

from tests.suite.notes import PHASES, Note, read_notes

REASON_MAX = 300

_Status = tuple[str, str, object]


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("suite")
    group.addoption("--notes", type=Path, help="write what becomes of each test into this file")
    group.addoption("--not-passed-in", type=Path, help="run the tests alone that have not passed by the notes in this file")


def pytest_configure(config: pytest.Config) -> None:
    path: Path | None = config.getoption("--notes")
    if path is not None and not hasattr(config, "workerinput"):  # xdist's workers report to the one that notes
        config.pluginmanager.register(_Writer(path))


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> Generator[None]:
    """Comes after all other hooks, which may select among the tests too."""
    yield
    earlier: Path | None = config.getoption("--not-passed-in")
    if earlier is not None:
        passed = {test.name for test in read_notes(earlier).tests.values() if test.settled}
        config.hook.pytest_deselected(items=[item for item in items if item.nodeid in passed])
        items[:] = [item for item in items if item.nodeid not in passed]


class _Writer:
    def __init__(self, path: Path) -> None:
        self._file = path.open("ab", buffering=0)

    def _write(self, note: Note) -> None:
        self._file.write(msgspec.json.encode(note) + b"\n")

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        self._write(Note("selected", count=len(session.items)))

    @pytest.hookimpl(optionalhook=True)
    def pytest_xdist_node_collection_finished(self, ids: Sequence[str]) -> None:
        self._write(Note("selected", count=len(ids)))

    @pytest.hookimpl(wrapper=True)
    def pytest_report_teststatus(self) -> Generator[None, _Status, _Status]:
        """Prints no dot for each test, so that the output of a failed part is its failures."""
        category, _, word = yield
        return category, "", word

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        self._write(Note("begins", nodeid))

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Of a worker that died xdist makes a report of no phase."""
        phase = report.when if report.when in PHASES else "crash"
        self._write(Note(phase, report.nodeid, report.outcome, round(report.duration, 3), reason_of(report)))

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if not report.passed:
            self._write(Note("collect", report.nodeid, report.outcome, reason=reason_of(report)))

    def pytest_sessionfinish(self) -> None:
        self._write(Note("ends"))


def reason_of(report: pytest.TestReport | pytest.CollectReport) -> str:
    """Returns in one line why it failed or was skipped."""
    if report.passed:
        return ""
    if isinstance(report.longrepr, tuple | list):  # of a skip: file, line and reason
        return report.longrepr[2].removeprefix("Skipped: ")[:REASON_MAX]
    crash = getattr(report.longrepr, "reprcrash", None)
    said = report.longreprtext.strip().rpartition("\n")[2] if crash is None else str(crash.message)
    return " ".join(said.split())[:REASON_MAX]
