"""The last word on a run: what failed, what needed a second try, what took longest."""

import signal
from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum

import pytest

from tests.suite.lanes import Attempt, PartRun
from tests.suite.notes import PHASES, Test
from tests.suite.parts import Part

SLOWEST = 20


class SecondTry(StrEnum):
    """What a pass at the second try is worth."""

    COUNTS = "counts"
    TELLS = "tells"
    """It only tells a race from a fault: the run has failed all the same."""


@dataclass(frozen=True, slots=True)
class Finding:
    """Something of a part that did not pass at once, and why."""

    part: str
    what: str
    reason: str


@dataclass(frozen=True, slots=True)
class Verdict:
    """On all parts. ``repeated`` passed at the second try; its reasons are those of the first one."""

    failed: Sequence[Finding]
    repeated: Sequence[Finding]
    ran: Sequence[tuple[str, Test]]
    """Each run of each test, and the part it is of."""

    def good(self, second_try: SecondTry) -> bool:
        return not self.failed and (second_try is SecondTry.COUNTS or not self.repeated)

    def text(self, second_try: SecondTry) -> str:
        """All that there is to say, in lines."""
        slowest = sorted(self.ran, key=lambda one: one[1].took_s, reverse=True)[:SLOWEST]
        lines = ["The slowest tests, in seconds: all = set-up + test + tear-down"] if slowest else []
        for part, test in slowest:
            phases = " + ".join(f"{test.seconds.get(phase, 0.0):5.1f}" for phase in PHASES)
            lines.append(f"  {test.took_s:6.1f} = {phases}  {part}: {test.name}")
        if self.repeated:
            lines += ["Passed at the second try alone:", *_told(self.repeated)]
        if self.failed:
            lines += ["Failed:", *_told(self.failed)]
        tests = len({(part, test.name) for part, test in self.ran})
        counts = f"{tests} tests, {len(self.failed)} failures, {len(self.repeated)} second tries"
        return "\n".join([*lines, f"{'Passed' if self.good(second_try) else 'FAILED'}: {counts}"])


def _told(findings: Sequence[Finding]) -> list[str]:
    return [line for one in findings for line in (f"  {one.part}: {one.what}", f"      {one.reason}")]


def judge(runs: Sequence[PartRun]) -> Verdict:
    """What a second try mends is a test that failed, never a process that was lost."""
    failed, repeated = list[Finding](), list[Finding]()
    ran = [(run.part.name, test) for run in runs for attempt in run.attempts for test in attempt.notes.tests.values()]
    passed = {(part, test.name) for part, test in ran if test.passed}
    reasons = dict[tuple[str, str], str]()
    for part, test in ran:
        if test.reason:
            reasons.setdefault((part, test.name), test.reason)
    if missing := [run.part.name for run in runs if not run.attempts]:
        failed.append(Finding(", ".join(missing), "did not run", "the whole run was ended before"))
    for run in runs:
        losses = [_loss(run.part, attempt, again=attempt is not run.attempts[0]) for attempt in run.attempts]
        failed += [Finding(run.part.name, *loss) for loss in dict.fromkeys(losses) if loss]
    for key, reason in reasons.items():
        (repeated if key in passed else failed).append(Finding(*key, reason))
    return Verdict(failed, repeated, ran)


_ENDS = {code.value: code.name.lower().replace("_", " ") for code in pytest.ExitCode}


def _loss(part: Part, attempt: Attempt, *, again: bool) -> tuple[str, str] | None:
    """How the process ended, and where, if that is not the end of all its tests."""
    code, notes = attempt.code, attempt.notes
    end = f"ended by {signal.Signals(-code).name}" if code < 0 else f"ended with {code}"
    if part.program:
        return (end, "see what it printed") if code else None
    if code < 0 or not notes.complete:
        return end, f"while it ran {', '.join(notes.running()) or 'no test'}"
    if again and code == pytest.ExitCode.NO_TESTS_COLLECTED:
        return None  # all had passed before the process was lost
    told = code == pytest.ExitCode.TESTS_FAILED and any(notes.failed())
    return None if code == pytest.ExitCode.OK or told or notes.unreadable else (end, _ENDS.get(code, "after its last test"))
