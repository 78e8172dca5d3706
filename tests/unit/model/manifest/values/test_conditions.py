"""A condition keeps its time for as long as its status stays."""

import pytest

from veil.model.manifest.values.conditions import find_condition, new_condition


@pytest.mark.parametrize(
    ("holds", "status", "since"), [(True, "True", "then"), (False, "False", "now"), (None, "Unknown", "now")]
)
def test_only_another_status_changes_the_time(holds: bool | None, status: str, since: str) -> None:
    before = [
        new_condition("Placed", holds, "", "", before=(), now="earlier"),
        new_condition("Ready", True, "Old", "", before=(), now="then"),
    ]
    made = new_condition("Ready", holds, "New", "words", before=before, now="now")
    assert made == {"type": "Ready", "status": status, "reason": "New", "message": "words", "lastTransitionTime": since}


@pytest.mark.parametrize("status", [None, {"conditions": None}, {"conditions": [{"type": "Placed"}]}])
def test_a_missing_condition_is_empty(status: object) -> None:
    assert find_condition({"status": status}, "Ready") == {}
