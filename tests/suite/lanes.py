"""Runs parts side by side, each in a process group of its own, and goes on whatever becomes of one."""

import asyncio
import os
import shutil
import signal
import sys
import time
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from tests.suite.notes import Notes, read_notes
from tests.suite.parts import Part

TEARDOWN_S = 120.0
"""How long a part that is told to end has to take down its clusters."""


@dataclass(frozen=True, slots=True)
class Attempt:
    """One run of a part's process. ``code`` is as subprocess has it: negative for a signal."""

    code: int
    notes: Notes


@dataclass(frozen=True, slots=True)
class PartRun:
    """What became of a part: its first run, and that of what failed in it. A part that never began has none."""

    part: Part
    attempts: Sequence[Attempt] = ()
    took_s: float = 0.0


class Lanes:
    """One lane takes parts from the front of the list; with ``beside`` a second one takes them from its end, until they meet.

    ``meanwhile`` has a lane of its own, for what builds programs. The parts of ``then`` begin when all others have ended.

    With one lane parts print as they go. With two the output of a part comes in one piece when it is over.
    """

    def __init__(
        self, parts: Sequence[Part], directory: Path, *, beside: bool, meanwhile: Sequence[Part] = (), then: Sequence[Part] = ()
    ) -> None:
        self._waiting = deque(parts)
        self._meanwhile = deque(meanwhile)
        self._then = deque(then)
        self._directory = directory
        self._beside = beside
        self._runs: list[PartRun] = []
        self._running: dict[str, asyncio.subprocess.Process] = {}
        self._stopped = False

    async def run(self) -> list[PartRun]:
        """What became of each part."""
        await asyncio.gather(self._lanes(self._waiting), self._lane(self._meanwhile, deque.popleft))
        await self._lanes(self._then)
        return [*self._runs, *map(PartRun, (*self._waiting, *self._meanwhile, *self._then))]

    def stop(self) -> None:
        """No further part begins, and those that run are told to end as a terminal does it: the whole group is."""
        self._stopped = True
        for process in self._running.values():
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGINT)
        asyncio.get_running_loop().call_later(TEARDOWN_S, self._kill)

    def _kill(self) -> None:
        for process in self._running.values():
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)

    async def _lanes(self, waiting: deque[Part]) -> None:
        takes = [deque.popleft, deque.pop] if self._beside else [deque.popleft]
        await asyncio.gather(*(self._lane(waiting, take) for take in takes))

    async def _lane(self, waiting: deque[Part], take: Callable[[deque[Part]], Part]) -> None:
        while waiting and not self._stopped:
            part, began_s = take(waiting), time.monotonic()
            first = await self._attempt(part, None)
            attempts = [first]
            if first.code and part.again and not self._stopped:
                self._say(f"{part.name}: once more, what failed")
                attempts.append(await self._attempt(part, self._notes(part)))
            self._runs.append(PartRun(part, attempts, time.monotonic() - began_s))

    def _notes(self, part: Part, *, again: bool = False) -> Path:
        return self._directory / f"{part.name}{'.again' if again else ''}.notes"

    async def _attempt(self, part: Part, after: Path | None) -> Attempt:
        notes, output = self._notes(part, again=after is not None), self._directory / f"{part.name}.output"
        self._say(f"{part.name} begins")
        with output.open("wb") as file:
            process = await asyncio.create_subprocess_exec(
                *part.command(notes, after=after),
                stdin=asyncio.subprocess.DEVNULL,
                stdout=file if self._beside else None,
                stderr=asyncio.subprocess.STDOUT if self._beside else None,
                start_new_session=True,
            )
            self._running[part.name] = process
            if self._stopped:
                process.send_signal(signal.SIGINT)
            code = await process.wait()
            del self._running[part.name]
        if self._beside:
            self._say(f"{part.name}: what it printed")
            with output.open("rb") as file:
                shutil.copyfileobj(file, sys.stdout.buffer)
            sys.stdout.flush()
        return Attempt(code, read_notes(notes))

    @staticmethod
    def _say(text: str) -> None:
        print(f"==> {text}", flush=True)
