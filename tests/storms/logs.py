"""What the nodes' logs give away: tracebacks, changes that met each other's head, rounds evaluated for nobody, and the pace."""

import re
import statistics
import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from tests.storms.figures import IN_VAIN_SHARE_MAX

NEVER = ("HeadMismatch", "Traceback (most recent call last)", "CRITICAL")
"""What no fault excuses."""

EXCERPT_LINES = 12
FEW = 20
"""Evaluations of which a share says nothing."""

_TIME = r"^(?P<at>\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}) \w+ +"
_EVALUATED = re.compile(_TIME + r".*: round (?P<round>\w+) evaluated in (?P<took_s>[\d.]+) s")
_GIVEN_UP = re.compile(_TIME + r"veil\.secrecy\.placement\.coordinator\.steps\.unplaced: round (?P<round>\w+): ")


@dataclass(slots=True)
class Logs:
    """Of all nodes together."""

    evaluated: int = 0
    in_vain: int = 0
    """Evaluations that ended after the round's coordinator had given it up."""
    never: list[str] = field(default_factory=list)

    def findings(self) -> list[str]:
        found = list(self.never)
        if not self.evaluated:
            found.append("no log tells of an evaluation: this reads them wrongly")
        elif self.evaluated >= FEW and self.in_vain > IN_VAIN_SHARE_MAX * self.evaluated:
            found.append(f"{self.in_vain} of {self.evaluated} evaluations were of rounds that nobody waited for any more")
        return found


def read_logs(files: Sequence[Path]) -> Logs:
    return judge_lines({file.parent.name: _lines(file) for file in files})


def evaluation_s(files: Sequence[Path], since_s: float) -> float:
    """How long an evaluation has taken since then (Unix time), in the mean; 0 without any."""
    return mean_evaluation_s((line for file in files for line in _lines(file)), since_s)


def mean_evaluation_s(lines: Iterable[str], since_s: float) -> float:
    since = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(since_s))
    took_s = [float(match["took_s"]) for match in _matches(_EVALUATED, lines) if match["at"] >= since]
    return statistics.mean(took_s) if took_s else 0.0


def _lines(file: Path) -> list[str]:
    return file.read_text(errors="replace").splitlines()


def judge_lines(lines_of: dict[str, list[str]]) -> Logs:
    """Of each machine's lines."""
    everything = [line for lines in lines_of.values() for line in lines]
    given_up = {match["round"]: match["at"] for match in _matches(_GIVEN_UP, everything)}
    evaluations = list(_matches(_EVALUATED, everything))
    late = [match for match in evaluations if match["at"] > given_up.get(match["round"], "~")]
    logs = Logs(evaluated=len(evaluations), in_vain=len(late))
    for machine, lines in lines_of.items():
        for number, line in enumerate(lines):
            if any(word in line for word in NEVER):
                excerpt = "\n  ".join(lines[max(0, number - 1) : number + EXCERPT_LINES])
                logs.never.append(f"{machine}'s log:\n  {excerpt}")
    return logs


def _matches(pattern: re.Pattern[str], lines: Iterable[str]) -> Iterable[re.Match[str]]:
    return (match for match in map(pattern.match, lines) if match is not None)
