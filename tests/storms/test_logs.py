"""What the logs give away, over made-up lines as nodes write them."""

import time

import pytest

from tests.storms.figures import IN_VAIN_SHARE_MAX
from tests.storms.logs import FEW, judge_lines, mean_evaluation_s

pytestmark = pytest.mark.unit


def given_up(round: int, minute: int) -> str:
    logger = "veil.secrecy.placement.coordinator.steps.unplaced"
    return f"2026-12-18 01:{minute:02}:35,000 INFO    {logger}: round {round:08x}: QuorumMissing"


def evaluated(round: int, minute: int) -> str:
    return f"2026-12-18 01:{minute:02}:55,120 INFO    veil.secrecy.placement.service: round {round:08x} evaluated in 2.35 s"


def test_rounds_that_nobody_waited_for() -> None:
    """Whoever coordinates has another log than those who evaluate."""
    served = [evaluated(round, 1) for round in range(FEW)]
    allowed = int(FEW * IN_VAIN_SHARE_MAX)
    for late in (allowed, allowed + 1):
        logs = judge_lines({"a": [given_up(round, 1) for round in range(late)], "b": served})
        assert (logs.evaluated, logs.in_vain) == (FEW, late)
        assert len(logs.findings()) == (late > allowed)
    assert judge_lines({"a": [given_up(0, 2)], "b": served}).in_vain == 0, "it was given up after its evaluation"


def test_a_log_without_evaluations_is_not_taken_for_a_good_one() -> None:
    assert judge_lines({"a": [given_up(1, 1)]}).findings() != []


@pytest.mark.parametrize("line", ["HeadMismatch: one", "Traceback (most recent call last):", "CRITICAL placement: no space"])
def test_what_is_never_to_be_in_a_log(line: str) -> None:
    (finding,) = judge_lines({"c": [evaluated(1, 1), line, "after it"]}).findings()
    assert finding.startswith("c's log:")
    assert "after it" in finding


def test_how_fast_the_machine_is_now() -> None:
    since_s = time.mktime(time.strptime("2026-12-18 01:02:00", "%Y-%m-%d %H:%M:%S"))
    slow, fast = evaluated(1, 1), evaluated(2, 3).replace("2.35", "0.65")
    assert mean_evaluation_s([slow, fast, given_up(3, 4), fast.replace("0.65", "1.35")], since_s) == 1.0
    assert mean_evaluation_s([slow], since_s) == 0.0
