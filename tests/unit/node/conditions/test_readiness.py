"""What a node waits for: one answer for supervisors, one line for each change in the log."""

import pytest

from veil.node.health import Verdict
from veil.node.readiness import NEEDED, Readiness

WELL = dict.fromkeys(NEEDED, Verdict(True, "Fine"))


def test_it_says_each_change_once(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO")
    found: dict[str, Verdict] = {}
    readiness = Readiness(lambda: found)
    readiness.tell()
    assert (readiness.lacks(), caplog.messages) == (["Starting"], [])
    found |= WELL | {"GpusReady": Verdict(False, "NvmlAway")}
    found["Registered"] = Verdict(False, "NotActive", "the registry says Pending")
    for _ in range(3):
        readiness.tell()
    assert readiness.lacks() == ["Registered: NotActive"]
    assert caplog.messages == ["the node waits: the registry says Pending (Registered)"]
    found |= WELL
    for _ in range(3):
        readiness.tell()
    assert (readiness.lacks(), caplog.messages[1:]) == ([], ["the node is ready"])
    found["RuntimeReady"] = Verdict(False, "Away")
    readiness.tell()
    assert caplog.messages[2:] == ["the node waits: Away (RuntimeReady)"]
