"""spin searches all schedules of bookmarks.pml: no false alarm, no missed rollback, and each rule is needed for that."""

import re
from pathlib import Path

import pytest

from tests.models.spin import SPIN, search

MODEL = Path(__file__).with_name("bookmarks.pml")

pytestmark = pytest.mark.skipif(SPIN is None, reason="`make .setup/spin` fetches spin")

TWINS = {
    "WITHOUT_WRITING_FIRST": "was_rolled_back",
    "WITHOUT_NAMING_THE_KEEPER": "was_rolled_back",
    "WITHOUT_ASKING_FIRST": "is_behind",
    "WITHOUT_OWN_NUMBERS": "is_behind",
    "WITHOUT_KEEPING_THE_LATEST": "is_behind",
}


def test_no_schedule_breaks_the_promises(tmp_path: Path) -> None:
    report = search(MODEL, tmp_path, "")
    assert "errors: 0" in report, report
    assert not re.search("not completed|too small", report), report


@pytest.mark.parametrize("twin", TWINS)
def test_a_broken_twin_is_caught(tmp_path: Path, twin: str) -> None:
    report = search(MODEL, tmp_path, twin)
    assert re.search(f"assertion violated .*{TWINS[twin]}", report), report
