"""What the process of a part notes of its tests, a line at a time: enough to say what was lost when it dies."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

import msgspec

PHASES = ("setup", "call", "teardown")


class Note(msgspec.Struct, frozen=True, omit_defaults=True):
    """One line. ``ends`` is pytest's own end, after everything else."""

    event: Literal["selected", "begins", "collect", "setup", "call", "teardown", "crash", "ends"]
    test: str = ""
    outcome: Literal["", "passed", "failed", "skipped"] = ""
    took_s: float = 0.0
    reason: str = ""
    """Of a failure or a skip: one line."""
    count: int = 0
    """Of the tests that were selected."""


@dataclass(slots=True)
class Test:
    """One test's run."""

    name: str
    seconds: dict[str, float] = field(default_factory=dict)
    """By phase. A fixture that several tests share counts for the first of them."""
    failure: str = ""
    """The reason of its first failure; empty if it has none."""
    skip: str = ""
    """The reason why it was skipped; empty if it ran."""
    over: bool = False

    @property
    def took_s(self) -> float:
        return sum(self.seconds.values())

    @property
    def settled(self) -> bool:
        """True if it passed or was skipped, and so needs no second try."""
        return self.over and not self.failure


@dataclass(slots=True)
class Notes:
    """All that one process said."""

    tests: dict[str, Test] = field(default_factory=dict)
    selected: int = 0
    """How many tests the process set out to run."""
    complete: bool = False
    """Whether pytest came to its end."""
    unreadable: bool = False
    """Whether it could not collect all tests, and therefore ran none."""

    def failed(self) -> Iterator[Test]:
        return (test for test in self.tests.values() if test.failure)

    def running(self) -> list[str]:
        """Tests that the process did not finish."""
        return [test.name for test in self.tests.values() if not test.over and not test.failure]


def read_notes(path: Path) -> Notes:
    """The notes in ``path``; none if the process wrote none. A last line that is cut off is left out."""
    notes = Notes()
    text = path.read_bytes() if path.exists() else b""
    for line in text[: text.rfind(b"\n") + 1].splitlines():
        note = msgspec.json.decode(line, type=Note)
        if note.event == "ends":
            notes.complete = True
            continue
        if note.event == "selected":
            notes.selected = note.count
            continue
        notes.unreadable |= (note.event, note.outcome) == ("collect", "failed")
        test = notes.tests.setdefault(note.test, Test(note.test))
        if note.event in PHASES:
            test.seconds[note.event] = note.took_s
        if note.outcome == "failed":
            test.failure = test.failure or note.reason or "no reason given"
        if note.outcome == "skipped":
            test.skip = note.reason or "no reason given"
        test.over = note.event not in ("begins", "setup", "call")
    return notes
