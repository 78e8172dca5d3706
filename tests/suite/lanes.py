"""Runs parts, each in a process group of its own, and goes on whatever becomes of one."""

import asyncio
import os
import signal
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from tests.suite.isolation import NO_INSTALLS, own_network_prefix
from tests.suite.notes import read_notes
from tests.suite.part import Part
from tests.suite.progress import Progress
from tests.suite.runs import Attempt, PartRun

LANES = 2
"""So many parts run at a time. Most have several processes, so two of them keep two cores busy."""

TEARDOWN_S = 120.0
"""How long a part that is told to end has to take down its clusters."""

INSTALL_PAUSES_S = (15.0, 60.0)
"""The pauses before the second and the third try at a tool that is required: a registry can be away for a moment."""

LAST_LINES, LINE_MAX = 20, 300
"""So much of a failed program's output is repeated in the verdict, because a reader of CI may get only the end of all output."""


class Lanes:
    """Installs all tools, then runs the parts without a cluster side by side, and then each part with a cluster alone.

    If a tool cannot be installed, its tests skip themselves. With ``tools_required`` it gets further tries, and then the
    parts that need it fail.
    """

    def __init__(self, parts: Sequence[Part], directory: Path, progress: Progress, *, tools_required: bool) -> None:
        self._parts = parts
        self._directory = directory
        self._progress = progress
        self._tools_required = tools_required
        self._installed: dict[Part, Attempt] = {}
        """The last try at each tool."""
        self._runs: list[PartRun] = []
        self._running: set[asyncio.subprocess.Process] = set()
        self._stopped = asyncio.Event()

    async def run(self) -> list[PartRun]:
        """Returns what became of each part."""
        await self.install()
        side_by_side = (part for part in self._parts if not part.has_cluster)
        await asyncio.gather(*(self._lane(side_by_side) for _ in range(LANES)))
        await self._lane(part for part in self._parts if part.has_cluster)
        return self._runs

    async def install(self) -> list[PartRun]:
        """Returns what became of each tool."""
        tools = dict.fromkeys(tool for part in self._parts for tool in part.tools)
        for tool in tools:
            if not self._stopped.is_set():
                self._installed[tool] = await self._try_to_install(tool)
        return [PartRun(tool, [self._installed[tool]]) if tool in self._installed else _not_begun(tool) for tool in tools]

    def stop(self) -> None:
        """No further part begins, and those that run are told to end as a terminal does it: the whole group is."""
        self._stopped.set()
        self._signal(signal.SIGINT)
        asyncio.get_running_loop().call_later(TEARDOWN_S, self._signal, signal.SIGKILL)

    def _signal(self, number: signal.Signals) -> None:
        for process in self._running:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, number)

    async def _try_to_install(self, tool: Part) -> Attempt:
        attempt = await self._attempt(tool, tool.name)
        for pause_s in INSTALL_PAUSES_S if self._tools_required else ():
            if not attempt.code or await self._is_stopped_within(pause_s):
                break
            attempt = await self._attempt(tool, tool.name)
        return attempt

    async def _is_stopped_within(self, pause_s: float) -> bool:
        with suppress(TimeoutError):
            await asyncio.wait_for(self._stopped.wait(), pause_s)
        return self._stopped.is_set()

    async def _lane(self, waiting: Iterator[Part]) -> None:
        for part in waiting:
            if self._stopped.is_set():
                self._runs.append(_not_begun(part))
                continue
            tries = {tool.name: self._installed[tool] for tool in part.tools}
            lacking = [f"{name} failed:\n{last.last_lines}" for name, last in tries.items() if last.code]
            if lacking and self._tools_required:
                self._runs.append(PartRun(part, why_not="\n".join(lacking)))
                continue
            attempts = [await self._attempt(part, part.name)]
            if attempts[0].code and not part.program and not self._stopped.is_set():
                attempts.append(await self._attempt(part, f"{part.name}-again", after=self._notes(part.name)))
            self._runs.append(PartRun(part, attempts))

    def _notes(self, name: str) -> Path:
        return self._directory / f"{name}.notes"

    async def _attempt(self, part: Part, name: str, *, after: Path | None = None) -> Attempt:
        notes, log = self._notes(name), self._directory / f"{name}.log"
        notes.unlink(missing_ok=True)
        self._progress.begins(name, notes)
        with log.open("wb") as file:
            process = await asyncio.create_subprocess_exec(
                *(own_network_prefix() if part.own_network else ()),
                *part.command(notes, after=after),
                env={**os.environ, **({} if part.program else NO_INSTALLS), **dict(part.environment)},
                stdin=asyncio.subprocess.DEVNULL,
                stdout=file,
                stderr=asyncio.subprocess.STDOUT,
                start_new_session=True,
            )
        self._running.add(process)
        if self._stopped.is_set():
            process.send_signal(signal.SIGINT)
        attempt = Attempt(await process.wait(), read_notes(notes), _last_lines(log))
        self._running.remove(process)
        self._progress.ends(name, attempt, log, alone=part.has_cluster)
        return attempt


def _not_begun(part: Part) -> PartRun:
    return PartRun(part, why_not="the whole run was ended before")


def _last_lines(log: Path) -> str:
    return "\n".join(line[:LINE_MAX] for line in log.read_text(errors="replace").strip().splitlines()[-LAST_LINES:])
