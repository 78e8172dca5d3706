"""Reports while the suite runs: a line when a part ends, all its output if it failed, and how far the others are."""

import asyncio
import os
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
        self._running: dict[str, tuple[Path, float, float]] = {}
        """The notes of each running part, when it began, and the machine's processor time then."""
        self._children_s = _children_cpu_s()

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
        self._running[name] = notes, time.monotonic(), _machine_cpu_s()

    def ends(self, name: str, attempt: Attempt, log: Path, *, alone: bool) -> None:
        """A part that ran ``alone`` is charged all the machine's processor time: the nodes of a cluster are not its children."""
        _, began_s, machine_s = self._running.pop(name)
        children_s, self._children_s = self._children_s, _children_cpu_s()
        cpu_s = _machine_cpu_s() - machine_s if alone else self._children_s - children_s
        took_s = time.monotonic() - began_s
        if attempt.code:
            self._say(f"{name} FAILED after {took_s:.0f} s ({cpu_s:.0f} s of CPU):\n{log.read_text(errors='replace').rstrip()}\n")
        elif attempt.notes.tests or took_s > UNNOTICED_S:
            self._say(f"{name} is done after {took_s:.0f} s ({cpu_s:.0f} s of CPU)")

    async def _report(self) -> None:
        while True:
            await asyncio.sleep(max(EVERY_S, PAUSE_SHARE * (time.monotonic() - self._began_s)))
            self._say(", ".join(_how_far(name, notes) for name, (notes, *_) in self._running.items()))

    def _say(self, text: str) -> None:
        minutes, seconds = divmod(int(time.monotonic() - self._began_s), 60)
        print(f"{minutes:3}:{seconds:02}  {text}", flush=True)


def _children_cpu_s() -> float:
    """Returns the processor time of the children that have ended."""
    times = os.times()
    return times.children_user + times.children_system


def _machine_cpu_s() -> float:
    times = psutil.cpu_times()
    return times.user + times.nice + times.system


def _how_far(name: str, path: Path) -> str:
    notes = read_notes(path)
    if not notes.selected:
        return name
    failed = sum(1 for _ in notes.failed())
    over = sum(test.over for test in notes.tests.values())
    return f"{name} {over}/{notes.selected}" + (f" ({failed} FAILED)" if failed else "")
