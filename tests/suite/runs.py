"""What became of a part."""

from collections.abc import Sequence
from dataclasses import dataclass

from tests.suite.notes import Notes
from tests.suite.part import Part


@dataclass(frozen=True, slots=True)
class Attempt:
    """One run of a part's process. ``code`` is as subprocess has it: negative for a signal."""

    code: int
    notes: Notes
    last_lines: str = ""
    """The end of what it printed."""


@dataclass(frozen=True, slots=True)
class PartRun:
    """A part's first attempt, and the second one at what failed in it. A part that never began has none, and says why."""

    part: Part
    attempts: Sequence[Attempt] = ()
    why_not: str = ""
