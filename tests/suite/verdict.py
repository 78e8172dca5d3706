"""The last word on a run: what took longest, what was skipped and why, what failed, and how many there are of each."""

import signal
import textwrap
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

import pytest

from tests.suite.notes import Test
from tests.suite.part import Part
from tests.suite.runs import Attempt, PartRun

SLOWEST = 5


@dataclass(frozen=True, slots=True)
class Finding:
    """Something of a part that did not pass at once, and why."""

    part: str
    what: str
    reason: str


@dataclass(frozen=True, slots=True)
class Verdict:
    """Each test is in one of ``passed``, ``skipped``, ``failed`` and ``repeated``.

    ``failed`` also has each part that was lost or did not run. ``repeated`` passed at the second try, which only tells a race
    from a fault: they count as failed, for the reasons of the first try.
    """

    passed: Sequence[Test]
    skipped: Sequence[Test]
    failed: Sequence[Finding]
    repeated: Sequence[Finding]

    @property
    def good(self) -> bool:
        return not self.failed and not self.repeated

    def text(self) -> str:
        """Returns all that there is to say, in lines."""
        slowest = sorted(self.passed, key=lambda test: test.took_s, reverse=True)[:SLOWEST]
        skips = Counter(test.skip for test in self.skipped).most_common()
        sections = {
            "Slowest, with their set-up:": [f"{test.took_s:5.0f} s  {test.name}" for test in slowest],
            "Skipped:": [f"{count:7}  {reason}" for reason, count in skips],
            "Failed, and passed at the second try:": _listed(self.repeated),
            "Failed:": _listed(self.failed),
        }
        counts = f"{len(self.passed)} passed, {len(self.failed) + len(self.repeated)} failed, {len(self.skipped)} skipped"
        return "\n".join([*(line for title, lines in sections.items() if lines for line in (title, *lines)), counts])


def _listed(findings: Sequence[Finding]) -> list[str]:
    return [line for one in findings for line in (f"  {one.part}: {one.what}", textwrap.indent(one.reason, " " * 6))]


def judge(runs: Sequence[PartRun]) -> Verdict:
    """Judges each test by the first attempt that came to its end, and each part by how its processes ended."""
    passed, skipped, failed, repeated = list[Test](), list[Test](), list[Finding](), list[Finding]()
    for run in runs:
        if not run.attempts:
            failed.append(Finding(run.part.name, "did not run", run.why_not))
        losses = [_loss(run.part, attempt, again=attempt is not run.attempts[0]) for attempt in run.attempts]
        failed += [Finding(run.part.name, *loss) for loss in dict.fromkeys(losses) if loss]
        for first, *later in _tries(run):
            if first.failure:
                raced = any(test.settled and not test.skip for test in later)
                (repeated if raced else failed).append(Finding(run.part.name, first.name, first.failure))
            else:
                (skipped if first.skip else passed).append(first)
    return Verdict(passed, skipped, failed, repeated)


def _tries(run: PartRun) -> list[list[Test]]:
    """Returns the tries of each test that have an outcome."""
    tries: dict[str, list[Test]] = {}
    for attempt in run.attempts:
        for test in attempt.notes.tests.values():
            if test.over or test.failure:
                tries.setdefault(test.name, []).append(test)
    return list(tries.values())


_ENDS = {code.value: code.name.lower().replace("_", " ") for code in pytest.ExitCode}


def _loss(part: Part, attempt: Attempt, *, again: bool) -> tuple[str, str] | None:
    """How the process ended, and where, if that is not the end of all its tests."""
    code, notes = attempt.code, attempt.notes
    end = f"ended by {signal.Signals(-code).name}" if code < 0 else f"ended with {code}"
    if part.program:
        return (end, attempt.last_lines or "it printed nothing") if code else None
    if code < 0 or not notes.complete:
        return end, f"while it ran {', '.join(notes.running()) or 'no test'}"
    if again and code == pytest.ExitCode.NO_TESTS_COLLECTED:
        return None  # all had passed before the process was lost
    told = code == pytest.ExitCode.TESTS_FAILED and any(notes.failed())
    return None if code == pytest.ExitCode.OK or told or notes.unreadable else (end, _ENDS.get(code, "after its last test"))
