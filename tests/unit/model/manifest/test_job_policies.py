"""What a Job's policies say: of failures, and of when it is done."""

import pytest

from veil.model.manifest.job_policies import FailureAction, forgives_nodes, is_met, rules_of, verdict

FAILURES = {
    "podFailurePolicy": {
        "rules": [
            {"action": "FailJob", "onExitCodes": {"containerName": "main", "operator": "In", "values": [42]}},
            {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]},
            {"action": "Ignore", "onExitCodes": {"operator": "NotIn", "values": [1, 2, 42]}},
        ]
    }
}


def test_the_first_rule_that_is_about_a_failure_decides() -> None:
    rules = rules_of(FAILURES)
    said = [verdict(rules, name, code) for name, code in (("main", 42), ("other", 42), ("main", 1), ("main", 7))]
    assert said == [FailureAction.FAIL, FailureAction.COUNT, FailureAction.COUNT, FailureAction.IGNORE]
    assert (forgives_nodes(rules), forgives_nodes(())) == (True, False)
    assert rules_of({}) == ()


@pytest.mark.parametrize(
    ("rule", "succeeded", "met"),
    [
        ({"succeededIndexes": "0,2-3"}, {0, 2}, False),
        ({"succeededIndexes": "0,2-3"}, {0, 2, 3}, True),
        ({"succeededIndexes": "0,2-3", "succeededCount": 1}, {1, 3}, True),
        ({"succeededCount": 2}, {5}, False),
        ({"succeededCount": 2}, {5, 7}, True),
    ],
)
def test_enough_is_what_one_rule_says(rule: dict[str, str | int], succeeded: set[int], met: bool) -> None:
    assert is_met({"rules": [{"succeededCount": 1000}, rule]}, succeeded) == met


def test_without_a_policy_nothing_is_enough() -> None:
    assert not is_met(None, {0, 1})
