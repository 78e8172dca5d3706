"""What a node waits for: one answer for supervisors, one line for each change in the log."""

import pytest

from veil.node.conditions.health import ConditionVerdict
from veil.node.conditions.readiness import NEEDED, Readiness

WELL = dict.fromkeys(NEEDED, ConditionVerdict(True, "Fine"))


def test_it_says_each_change_once(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO")
    found: dict[str, ConditionVerdict] = {}
    readiness = Readiness(lambda: found)
    readiness.log_changes()
    assert (readiness.lacks(), caplog.messages) == (["Starting"], [])
    found |= WELL | {"GpusReady": ConditionVerdict(False, "NvmlAway")}
    found["Registered"] = ConditionVerdict(False, "NotActive", "the registry says Pending")
    for _ in range(3):
        readiness.log_changes()
    assert readiness.lacks() == ["Registered: NotActive"]
    assert caplog.messages == ["the node waits: the registry says Pending (Registered)"]
    found |= WELL
    for _ in range(3):
        readiness.log_changes()
    assert (readiness.lacks(), caplog.messages[1:]) == ([], ["the node is ready"])
    found["RuntimeReady"] = ConditionVerdict(False, "Away")
    readiness.log_changes()
    assert caplog.messages[2:] == ["the node waits: Away (RuntimeReady)"]
