"""Judges a run of the conformance tests by Ginkgo's report and the manual's list of those that fail."""

import json
import re
from collections.abc import Mapping

TESTS = 91
LEAST_PASSED = 80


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


def listed_in(page: str) -> list[str]:
    """Returns the tests that the page's section "Conformance" lists with a reason."""
    section = page.partition("\n## Conformance\n")[2].partition("\n## ")[0]
    return re.findall(r"^\| `(\[sig-node\] [^`]+)` \| \S.* \|$", section, re.MULTILINE)


def objections(outcomes: Mapping[str, str], page: str, *, is_whole: bool) -> list[str]:
    """Returns what is wrong with a run; nothing if it is good."""
    failed, listed = [name for name, why in outcomes.items() if why], tuple(listed_in(page))
    found = [f"the manual does not list: {name}" for name in failed if not name.startswith(listed)]
    if not outcomes or (is_whole and len(outcomes) != TESTS):
        found.append(f"{len(outcomes)} of the {TESTS} tests ran")
    if is_whole and len(outcomes) - len(failed) < LEAST_PASSED:
        found.append(f"fewer than {LEAST_PASSED} tests passed")
    return found
