"""Judges a run of the conformance tests by Ginkgo's report and the manual's list of those that fail."""

import json
import re
from collections.abc import Mapping
from typing import NamedTuple

RACY = "Sometimes."
"""A listed test whose reason begins so may also pass."""


class Expected(NamedTuple):
    """How many tests a whole run has, and how many of them pass whatever the manual lists."""

    tests: int
    least_passed: int


def outcomes_in(report: str) -> dict[str, str]:
    """Returns why each test in Ginkgo's JSON report failed, by its name; empty for one that passed.

    A test that skipped itself has failed, and so has a step around the tests.
    """
    outcomes = {}
    for spec in (spec for suite in json.loads(report) for spec in suite["SpecReports"] or ()):
        words = [*(spec["ContainerHierarchyTexts"] or ()), spec["LeafNodeText"] or spec["LeafNodeType"]]
        name, message = " ".join(words), spec.get("Failure", {}).get("Message", "")
        if spec["State"] == "passed":
            if spec["LeafNodeType"] == "It":
                outcomes[name] = ""
        elif spec["State"] != "skipped" or message:
            outcomes[name] = f"{spec['State']}: {message}"
    return outcomes


def listed_in(page: str) -> dict[str, str]:
    """Returns the tests that the page's section "Conformance" lists, each with its reason."""
    section = page.partition("\n## Conformance\n")[2].partition("\n## ")[0]
    return dict(re.findall(r"^\| `(\[sig-\w+\] [^`]+)` \| (\S.*) \|$", section, re.MULTILINE))


def objections(outcomes: Mapping[str, str], page: str, whole: Expected | None) -> list[str]:
    """Returns what is wrong with a run; nothing if it is good. ``whole`` is None for a run of some tests."""
    failed, listed = [name for name, why in outcomes.items() if why], tuple(listed_in(page))
    sure = tuple(row for row, reason in listed_in(page).items() if not reason.startswith(RACY))
    found = [f"the manual does not list: {name}" for name in failed if not name.startswith(listed)]
    found += [f"the manual lists, but it passed: {name}" for name, why in outcomes.items() if not why and name.startswith(sure)]
    if whole is None:
        return found if outcomes else ["no test ran"]
    found += [
        f"the manual lists, but it is no test: {row}" for row in listed if not any(name.startswith(row) for name in outcomes)
    ]
    if len(outcomes) != whole.tests:
        found.append(f"{len(outcomes)} of the {whole.tests} tests ran")
    if len(outcomes) - len(failed) < whole.least_passed:
        found.append(f"fewer than {whole.least_passed} tests passed")
    return found


def judged(outcomes: Mapping[str, str], page: str, whole: Expected | None) -> int:
    """Prints the failures, the objections and the count, and returns the exit code."""
    failed = [f"FAILED {name}\n    {' '.join(why.split())[:300]}" for name, why in sorted(outcomes.items()) if why]
    wrong = objections(outcomes, page, whole)
    print(*failed, *wrong, f"{len(outcomes) - len(failed)} passed, {len(failed)} failed", sep="\n")
    return int(bool(wrong))
