"""Reports while the suite runs: a line when a part ends, all its output if it failed, and how far the others are."""

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import psutil

from tests.suite.notes import read_notes
from tests.suite.runs import Attempt

EVERY_S = 20.0
"""The least pause between two reports on the running parts."""

PAUSE_SHARE = 0.05
"""The pause grows to this share of the time so far, so that a slow machine prints hardly more lines than a fast one."""

UNNOTICED_S = 1.0
"""A program that succeeds this quickly gets no line: it is the installer of a tool that was there."""


class Progress:
    """Prints lines that begin with the time since the run began."""

    def __init__(self) -> None:
        self._began_s = time.monotonic()
        self._running: dict[str, tuple[Path, float]] = {}
        """The notes of each running part, and when it began."""

    @asynccontextmanager
    async def reporting(self) -> AsyncIterator[None]:
        """Reports on the running parts meanwhile, and on the processors' load at the end."""
        psutil.cpu_percent()
        reports = asyncio.create_task(self._report())
        try:
            yield
        finally:
            reports.cancel()
        self._say(f"done; the processors were busy for {psutil.cpu_percent():.0f} % of the time")

    def begins(self, name: str, notes: Path) -> None:
        self._running[name] = notes, time.monotonic()

    def ends(self, name: str, attempt: Attempt, log: Path) -> None:
        took_s = time.monotonic() - self._running.pop(name)[1]
        if attempt.code:
            self._say(f"{name} FAILED after {took_s:.0f} s:\n{log.read_text(errors='replace').rstrip()}\n")
        elif attempt.notes.tests or took_s > UNNOTICED_S:
            self._say(f"{name} is done after {took_s:.0f} s")

    async def _report(self) -> None:
        while True:
            await asyncio.sleep(max(EVERY_S, PAUSE_SHARE * (time.monotonic() - self._began_s)))
            self._say(", ".join(_how_far(name, notes) for name, (notes, _) in self._running.items()))

    def _say(self, text: str) -> None:
        minutes, seconds = divmod(int(time.monotonic() - self._began_s), 60)
        print(f"{minutes:3}:{seconds:02}  {text}", flush=True)


def _how_far(name: str, path: Path) -> str:
    notes = read_notes(path)
    if not notes.selected:
        return name
    failed = sum(1 for _ in notes.failed())
    over = sum(test.over for test in notes.tests.values())
    return f"{name} {over}/{notes.selected}" + (f" ({failed} FAILED)" if failed else "")
