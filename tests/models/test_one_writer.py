"""spin searches all schedules of one_writer.pml: the protocol keeps its promise, and needs each of its rules for that."""

import os
import re
from pathlib import Path

import pytest

from tests.models.spin import SPIN, search

MODEL = Path(__file__).with_name("one_writer.pml")

pytestmark = [pytest.mark.skipif(SPIN is None, reason="`make .setup/spin` fetches spin"), pytest.mark.timeout(1800)]

CASES = {
    "two home nodes and a liar": "LIAR",
    "an editor of another organisation": "WRITERS=5 HOMES=0",
    "a hand-over": "MOVES=1 HOMES=0 UPDATES_MAX=4",
    "a restore": "RESTORE UPDATES_MAX=4",
    "a lost disk": "REMOVE",
    "a hidden copy and later writes": "LIAR RESTORE LATER_WRITES WRITERS=1 HOMES=0",
}
LARGE_CASES = {
    "an editor, two home nodes and a liar": "WRITERS=5 LIAR",
    "a hand-over and a liar": "MOVES=1 HOMES=0 LIAR",
    "two hand-overs": "MOVES=2 UPDATES_MAX=4",
    "a hand-over and a restore": "MOVES=1 RESTORE UPDATES_MAX=4",
    "three writes": "WRITES=3 WRITERS=1 HOMES=0",
}
TWINS = {
    "no gap above a caught transaction": "WITHOUT_GAP",
    "the other home node is not told": "WITHOUT_PROMISES",
    "the writer lacks a block of the other home node": "WITHOUT_COMPARING_BLOCKS",
    "a mined transaction is acknowledged at once": "WITHOUT_CHECK_AFTER_MINING",
    "a caught creation is forwarded": "WITHOUT_RULE_FOR_CREATIONS",
    "a new home node asks nobody": "WITHOUT_JOINING MOVES=1 HOMES=0",
    "a change is acknowledged without a copy": "WITHOUT_COPY RESTORE",
    "a restored writer does not sign what it has found": "WITHOUT_SUPERSEDING LIAR RESTORE LATER_WRITES WRITERS=1 HOMES=0",
    "a lost disk and a hidden copy, as the manual says": "LIAR RESTORE",
}
if os.environ.get("VEIL_TEST_MODELS") == "large":
    CASES |= LARGE_CASES


@pytest.mark.parametrize("case", CASES)
def test_no_schedule_breaks_the_promise(tmp_path: Path, case: str) -> None:
    report = search(MODEL, tmp_path, CASES[case], optimisation="-O1")
    print(case, *re.findall(r"\S+ states, stored", report))
    assert "errors: 0" in report, report
    assert not re.search("not completed|too small", report), report


@pytest.mark.parametrize("twin", TWINS)
def test_a_broken_twin_loses_a_write(tmp_path: Path, twin: str) -> None:
    report = search(MODEL, tmp_path, TWINS[twin])
    assert re.search(r"assertion violated +!\(\(acknowledged& ?~", report), report
