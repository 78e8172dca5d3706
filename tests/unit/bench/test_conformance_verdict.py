"""A run of the conformance tests is good only if enough pass, and the manual lists exactly the others."""

import json

import pytest

from bench.conformance.verdict import Expected, objections, outcomes_in

WHOLE = TESTS, LEAST_PASSED = Expected(tests=9, least_passed=6)
PAGE = "# Node\n## Conformance\n| `[sig-node] known` | a reason |\n| `[sig-node] bare` | |\n## Next\n| `[sig-node] late` | so |\n"


def test_the_report_counts_what_ran_and_what_broke() -> None:
    specs = [
        {"ContainerHierarchyTexts": None, "LeafNodeType": kind, "LeafNodeText": text, "State": state, "Failure": {"Message": why}}
        for kind, text, state, why in (
            ("It", "good", "passed", ""),
            ("It", "slow", "timedout", "late"),
            ("It", "not chosen", "skipped", ""),
            ("It", "shy", "skipped", "no node"),
            ("BeforeSuite", "", "passed", ""),
            ("AfterSuite", "", "failed", "broke"),
        )
    ]
    outcomes = outcomes_in(json.dumps([{"SpecReports": specs}]))
    assert outcomes == {"good": "", "slow": "timedout: late", "shy": "skipped: no node", "AfterSuite": "failed: broke"}


@pytest.mark.parametrize(
    ("passed", "failed", "name", "is_whole", "is_good"),
    [
        (LEAST_PASSED, TESTS - LEAST_PASSED, "known", True, True),
        (LEAST_PASSED - 1, TESTS - LEAST_PASSED + 1, "known", True, False),
        (TESTS - 2, 1, "known", True, False),
        (TESTS, 0, "", True, False),
        (TESTS - 1, 1, "bare", True, False),
        (TESTS - 1, 1, "late", True, False),
        (1, 1, "known", False, True),
        (1, 1, "new", False, False),
        (0, 0, "", False, False),
    ],
)
def test_the_verdict(passed: int, failed: int, name: str, is_whole: bool, is_good: bool) -> None:
    outcomes = {str(number): "" for number in range(passed)} | {f"[sig-node] {name} {number}": "no" for number in range(failed)}
    assert (not objections(outcomes, PAGE, WHOLE if is_whole else None)) == is_good


def test_a_listed_test_has_to_fail() -> None:
    assert objections({"[sig-node] known": ""}, PAGE, None) == ["the manual lists, but it passed: [sig-node] known"]
    for why in ("", "no"):
        assert objections({"[sig-node] known": why}, PAGE.replace("a reason", "Sometimes. A race"), None) == []
