"""What the end of a run says, from made-up notes."""

from pathlib import Path

import msgspec
import pytest

from tests.suite.notes import Note, Notes, read_notes
from tests.suite.part import Part
from tests.suite.runs import Attempt, PartRun
from tests.suite.verdict import SLOWEST, Verdict, judge

MESH = Part(name="mesh", tests=("tests/integration/mesh",))
A, B = "test_mesh.py::test_a", "test_mesh.py::test_b"
ENDS = Note("ends")


def begins(test: str) -> list[Note]:
    return [Note("begins", test), Note("setup", test, "passed", 2.0)]


def passes(test: str, took_s: float = 1.0) -> list[Note]:
    return [*begins(test), Note("call", test, "passed", took_s), Note("teardown", test, "passed", 0.5)]


def fails(test: str, reason: str = "TimeoutError") -> list[Note]:
    return [*begins(test), Note("call", test, "failed", 1.0, reason), Note("teardown", test, "passed")]


def skips(test: str, reason: str) -> list[Note]:
    return [Note("begins", test), Note("setup", test, "skipped", reason=reason), Note("teardown", test, "passed")]


def last_line(verdict: Verdict) -> str:
    return verdict.text().splitlines()[-1]


@pytest.fixture
def noted(tmp_path: Path):
    """Notes as they come out of a file."""

    def read(*notes: Note, more: bytes = b"") -> Notes:
        path = tmp_path / "notes"
        path.write_bytes(b"".join(msgspec.json.encode(note) + b"\n" for note in notes) + more)
        return read_notes(path)

    return read


def told(verdict: Verdict) -> tuple[list[tuple[str, str]], list[tuple[str, str]]]:
    return tuple([(one.what, one.reason) for one in found] for found in (verdict.failed, verdict.repeated))


def test_what_passes_at_once(noted) -> None:
    verdict = judge([PartRun(MESH, [Attempt(0, noted(*passes(A), *passes(B), ENDS))])])
    assert told(verdict) == ([], [])
    assert (verdict.good, last_line(verdict)) == (True, "2 passed, 0 failed, 0 skipped")


def test_a_pass_at_the_second_try_fails_the_run_for_the_first_reason(noted) -> None:
    first, second = noted(*fails(A), *passes(B), ENDS), noted(*passes(A), ENDS)
    verdict = judge([PartRun(MESH, [Attempt(1, first), Attempt(0, second)])])
    assert told(verdict) == ([], [(A, "TimeoutError")])
    assert (verdict.good, last_line(verdict)) == (False, "1 passed, 1 failed, 0 skipped")
    assert f"  mesh: {A}\n      TimeoutError" in verdict.text()


def test_what_fails_twice_has_failed_once_and_for_all(noted) -> None:
    attempts = [Attempt(1, noted(*fails(A, why), ENDS)) for why in ("the first", "the second")]
    verdict = judge([PartRun(MESH, attempts), PartRun(MESH, [Attempt(0, noted(*passes(B), ENDS))])])
    assert told(verdict) == ([(A, "the first")], [])
    assert not verdict.good


def test_a_failed_set_up_or_tear_down_fails_the_test(noted) -> None:
    for event in ("setup", "teardown"):
        notes = noted(*passes(A), Note(event, A, "failed", reason=event), Note("teardown", A, "passed"), ENDS)
        assert told(judge([PartRun(MESH, [Attempt(1, notes)])])) == ([(A, event)], [])


@pytest.mark.parametrize(
    ("code", "notes", "end", "where"),
    [
        (-9, begins(A), "ended by SIGKILL", f"while it ran {A}"),
        (-11, [*passes(A), ENDS], "ended by SIGSEGV", "while it ran no test"),
        (0, [*passes(A), *begins(B)], "ended with 0", f"while it ran {B}"),
        (1, [*passes(A), ENDS], "ended with 1", "tests failed"),
        (2, [*passes(A), *fails(B), ENDS], "ended with 2", "interrupted"),
        (120, [*passes(A), ENDS], "ended with 120", "after its last test"),
        (4, [ENDS], "ended with 4", "usage error"),
        (5, [ENDS], "ended with 5", "no tests collected"),
    ],
)
def test_a_lost_process_is_a_failure_whatever_the_second_try_says(noted, code, notes, end, where) -> None:
    attempts = [Attempt(code, noted(*notes)), Attempt(0, noted(*passes(A), *passes(B), ENDS))]
    failed, _ = told(judge([PartRun(MESH, attempts)]))
    assert failed == [(end, where)]


def test_a_file_that_cannot_be_read_is_named(noted) -> None:
    collected = Note("collect", "test_mesh.py", "failed", reason="ImportError")
    runs = [PartRun(MESH, [Attempt(2, noted(collected, ENDS))])]
    assert told(judge(runs)) == ([("test_mesh.py", "ImportError")], [])


def test_other_programs_are_judged_by_their_end_and_a_part_that_did_not_run_is_named() -> None:
    lint = Part(name="lint", program=("make", "lint"))
    runs = [PartRun(lint, [Attempt(2, Notes())]), PartRun(lint, [Attempt(0, Notes())]), PartRun(MESH)]
    verdict = judge(runs)
    assert [one.what for one in verdict.failed] == ["ended with 2", "did not run"]
    assert last_line(verdict) == "0 passed, 2 failed, 0 skipped"


def test_a_note_that_was_cut_off_is_left_out(noted) -> None:
    assert noted(*begins(A), more=b'{"event":"call","te').running() == [A]


def test_skips_are_counted_apart_and_by_reason_above_the_last_line(noted) -> None:
    module = Note("collect", "test_browser.py", "skipped", reason="no browser")
    notes = noted(module, *passes(A), *skips("test_c", "no root"), *skips("test_d", "no root"), ENDS)
    verdict = judge([PartRun(MESH, [Attempt(0, notes)])])
    assert verdict.good
    assert verdict.text().splitlines()[-4:] == [
        "Skipped:",
        "      2  no root",
        "      1  no browser",
        "1 passed, 0 failed, 3 skipped",
    ]


def test_a_test_counts_once_and_one_that_never_ended_has_not_passed(noted) -> None:
    module = Note("collect", "test_browser.py", "skipped", reason="no browser")
    attempts = [Attempt(-9, noted(module, *passes(A), *begins(B))), Attempt(-9, noted(module, *begins(B)))]
    assert last_line(judge([PartRun(MESH, attempts)])) == "1 passed, 1 failed, 1 skipped"


def test_a_skip_at_the_second_try_mends_nothing(noted) -> None:
    attempts = [Attempt(1, noted(*fails(A), ENDS)), Attempt(0, noted(*skips(A, "no cluster"), ENDS))]
    assert told(judge([PartRun(MESH, attempts)])) == ([(A, "TimeoutError")], [])


def test_the_slowest_tests_of_all_parts(noted) -> None:
    many = [note for number in range(30) for note in passes(f"test_{number}", 10.5 + number)]
    lines = judge([PartRun(MESH, [Attempt(0, noted(*many, ENDS))])]).text().splitlines()
    assert lines[1] == "   42 s  test_29"
    assert lines[1 + SLOWEST :] == ["30 passed, 0 failed, 0 skipped"]
