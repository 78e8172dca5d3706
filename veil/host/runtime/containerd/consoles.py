"""Gives a container's own program an input or a terminal, and lets sessions attach to it.

All output goes to the log files, and sessions read it there, so a slow client holds nothing up. The rotation of logs needs
writers that append, and the shim does not append a terminal's output. So that output passes through a fifo and this process.
"""

import asyncio
import os
import shutil
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from veil.base.concurrency.task_set import cancel_and_wait
from veil.errors import ContainerFailed, VeilError
from veil.host.runtime.containerd.sessions import SESSION_MAX_S
from veil.host.runtime.containerd.tasks import TaskFiles, Tasks

POLL_S = 0.02
"""How often a session looks for output, and tries a full input again."""

COPY_PAUSE_S = 0.005
"""The pause after each piece of a terminal's output, so that endless output does not starve the node's other work."""

LAST_OUTPUT_S = 0.2
"""How long the shim gets to copy what a program wrote before its end."""

_PIECE_BYTES = 1 << 16


class TaskConsole:
    """Holds the fifos of one task in ``directory``. Raises OSError."""

    def __init__(self, directory: Path, logs: Sequence[Path], *, stdin: bool, tty: bool) -> None:
        directory.mkdir(parents=True, mode=0o700)
        self.logs = logs
        self.has_terminal = tty
        self.was_attached = False
        self.input = _new_fifo(directory / "in") if stdin else None
        self._screen = _new_fifo(directory / "out") if tty else None
        self.files = TaskFiles(
            directory / "out" if tty else logs[0], None if tty else logs[1], directory / "in" if stdin else None
        )
        self._watch()

    def _watch(self) -> None:
        if self._screen is not None:
            asyncio.get_running_loop().add_reader(self._screen, self._copy, self._screen)

    def _copy(self, screen: int) -> None:
        loop = asyncio.get_running_loop()
        loop.remove_reader(screen)
        loop.call_later(COPY_PAUSE_S, self._watch)
        with suppress(OSError):  # nothing has come, or the disk is full
            output = os.read(screen, _PIECE_BYTES)
            with self.logs[0].open("ab") as log:
                log.write(output)

    def close_input(self) -> None:
        if self.input is not None:
            os.close(self.input)
            self.input = None

    def close(self) -> None:
        self.close_input()
        if self._screen is not None:
            self._copy(self._screen)
            os.close(self._screen)
            self._screen = None


def _new_fifo(path: Path) -> int:
    """Makes a fifo and opens both its ends, so that the shim may come and go."""
    os.mkfifo(path, 0o600)
    return os.open(path, os.O_RDWR | os.O_NONBLOCK | os.O_CLOEXEC)


class TaskConsoles:
    """Keeps the consoles of one driver below ``home``."""

    def __init__(self, home: Path) -> None:
        self._home = home
        self._open: dict[str, TaskConsole] = {}

    def files(self, id: str, logs: tuple[Path, Path], *, stdin: bool, tty: bool) -> TaskFiles:
        """Returns the files of a new task. Raises OSError."""
        if not (stdin or tty):
            return TaskFiles(*logs)
        self.forget(id)
        self._open[id] = TaskConsole(self._home / id, logs, stdin=stdin, tty=tty)
        return self._open[id].files

    def attach(self, tasks: Tasks, id: str) -> AttachedSession:
        """Raises ContainerFailed."""
        if id not in self._open or self._open[id].input is None:
            raise ContainerFailed("the container has no input", hint="`kubectl debug -it` adds one that has")
        return AttachedSession(tasks, id, self._open[id])

    def forget(self, id: str) -> None:
        if (console := self._open.pop(id, None)) is not None:
            console.close()
        shutil.rmtree(self._home / id, ignore_errors=True)

    def close(self) -> None:
        for id in list(self._open):
            self.forget(id)


class AttachedSession:
    """Implements ExecSession for a task's own program. The first session also gets the output before it, such as a prompt."""

    def __init__(self, tasks: Tasks, id: str, console: TaskConsole) -> None:
        self._tasks = tasks
        self._id = id
        self._console = console
        self._offsets = {log: log.stat().st_size if console.was_attached else 0 for log in console.logs}
        self._ending = asyncio.create_task(self._until_ended())
        console.was_attached = True

    async def _until_ended(self) -> None:
        await self._tasks.wait(self._id, timeout_s=SESSION_MAX_S)
        await asyncio.sleep(LAST_OUTPUT_S)

    async def write(self, data: bytes) -> None:
        while data and self._console.input is not None and not self._ending.done():
            try:
                data = data[os.write(self._console.input, data) :]
            except BlockingIOError:
                await asyncio.sleep(POLL_S)

    async def end_input(self) -> None:
        """Closes the program's input, unless it has a terminal: that stays open for the next session."""
        if not self._console.has_terminal:
            self._console.close_input()
            with suppress(VeilError):
                await self._tasks.close_input(self._id, "")

    async def read(self) -> tuple[int, bytes] | None:
        while True:
            await asyncio.sleep(0)
            for stream, log in enumerate(self._offsets, start=1):
                if piece := self._next_piece(log):
                    return stream, piece
            if self._ending.done():
                return None
            await asyncio.sleep(POLL_S)

    def _next_piece(self, log: Path) -> bytes:
        with suppress(FileNotFoundError), log.open("rb") as file:
            was_rotated = os.fstat(file.fileno()).st_size < self._offsets[log]
            file.seek(0 if was_rotated else self._offsets[log])
            piece = file.read(_PIECE_BYTES)
            self._offsets[log] = file.tell()
            return piece
        return b""

    async def resize(self, columns: int, rows: int) -> None:
        if self._console.has_terminal:
            with suppress(VeilError):
                await self._tasks.resize(self._id, "", columns, rows)

    async def wait(self) -> int:
        """Returns 0, as a kubelet does: kubectl takes another code for a failure to attach."""
        await asyncio.shield(self._ending)
        return 0

    async def close(self) -> None:
        """Leaves the program running."""
        await cancel_and_wait(self._ending)
