"""Starts processes that outlive their starter, and recognises them later.

A detached process has its own session and is not the starter's child. So the starter's death, by whatever signal, does not affect
it, and the starter has nothing to reap. Before it becomes the program it writes its own line of ``/proc/<pid>/stat`` to a record
file: pid and start time together name a process for as long as the machine is up, whereas a pid alone is reused.
"""

import asyncio
import contextlib
import os
import select
import signal
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from veil.base import presence
from veil.base.processes import libc, subprocesses
from veil.errors import ContainerFailed

SPAWN_DEADLINE_S = 10.0
_POLL_S = 0.002
_RECORD_SELF = 'read -r line < /proc/$$/stat && printf "%s\\n" "$line" > "$0" && exec "$@"'


@dataclass(frozen=True, slots=True)
class ProcessId:
    """Identifies one process unambiguously, by its pid and the clock tick at which it started."""

    pid: int
    start_ticks: int

    def alive(self) -> bool:
        """True if the process runs or is stopped; a zombie is not alive."""
        line = _read(Path(f"/proc/{self.pid}/stat"))
        seen = parse_stat(line)
        return seen == self and _state(line) not in "ZX"

    def send(self, number: int) -> bool:
        """Sends a signal; False if the process is gone. The pidfd closes the gap between the check and the signal."""
        fd = self._pidfd()
        if fd is None:
            return False
        try:
            libc.pidfd_send_signal(fd, number)
        except ProcessLookupError:
            return False
        finally:
            os.close(fd)
        return True

    async def wait_gone(self) -> None:
        """Returns once all threads of the process have ended."""
        fd = self._pidfd()
        if fd is None:
            return
        loop = asyncio.get_running_loop()
        gone: asyncio.Future[None] = loop.create_future()
        loop.add_reader(fd, _settle, gone)
        try:
            await gone
        finally:
            loop.remove_reader(fd)
            os.close(fd)

    def wait_gone_sync(self, timeout_s: float) -> bool:
        """Waits without an event loop until the process is gone; False if it is still there after ``timeout_s``."""
        fd = self._pidfd()
        if fd is None:
            return True
        try:
            waiting = select.poll()  # `select` refuses descriptors from 1,024 on
            waiting.register(fd, select.POLLIN)
            return bool(waiting.poll(timeout_s * 1000))
        finally:
            os.close(fd)

    def _pidfd(self) -> int | None:
        try:
            fd = libc.pidfd_open(self.pid)
        except ProcessLookupError:
            return None
        if holder_of(self.pid) == self:
            return fd
        os.close(fd)
        return None


def parse_stat(line: str) -> ProcessId | None:
    """Reads a line of ``/proc/<pid>/stat`` (proc(5)); None if it is not a whole one."""
    head, separator, tail = line.rpartition(") ")
    fields = tail.split()
    if not separator or not line.endswith("\n") or len(fields) < 20:
        return None
    return ProcessId(int(head.split(" ", 1)[0]), int(fields[19]))


def holder_of(pid: int) -> ProcessId | None:
    """Returns the process that has ``pid`` now, also a zombie.

    A process shows as a zombie once its first thread has ended. Its other threads can run on, and keep its ports and its cgroup.
    """
    return parse_stat(_read(Path(f"/proc/{pid}/stat")))


def identify(pid: int) -> ProcessId | None:
    """Returns the process that has ``pid`` now; None if there is none or it is a zombie."""
    process = holder_of(pid)
    return process if process is not None and process.alive() else None


def read_record(record: Path) -> ProcessId | None:
    """Returns the process that wrote ``record``, alive or not; None if there is no record."""
    return parse_stat(_read(record))


def children_of(parent: ProcessId) -> set[ProcessId]:
    """Returns the children that a process has now."""
    lines = [_read(path) for path in presence.glob(Path("/proc"), "[0-9]*/stat")]
    child_lines = (line for line in lines if line.rpartition(") ")[2].split()[1:2] == [str(parent.pid)])
    return {child for line in child_lines if (child := parse_stat(line)) is not None}


def kill_session(leader: ProcessId) -> None:
    """Kills the processes that an ended leader has left in its session.

    The kernel does not reuse a pid while it names a session. So if another process has that pid, the session is empty.
    """
    if holder_of(leader.pid) not in (leader, None):
        return
    for entry in presence.glob(Path("/proc"), "[0-9]*"):
        with contextlib.suppress(ProcessLookupError):
            if os.getsid(int(entry.name)) == leader.pid:
                os.kill(int(entry.name), signal.SIGKILL)


async def spawn(
    command: Sequence[str],
    *,
    record: Path,
    env: Mapping[str, str],
    cwd: Path,
    stdout: Path,
    stderr: Path,
) -> ProcessId:
    """Starts ``command`` detached, with its output appended to files, and waits until ``record`` names it.

    Raises ContainerFailed when it does not come up.
    """
    await asyncio.to_thread(_launch, command, record, env, cwd, stdout, stderr)
    process = await recorded(record)
    if process is None:
        raise ContainerFailed(f"{command[0]} did not start within {SPAWN_DEADLINE_S} s", hint=f"see {stderr}")
    return process


async def recorded(record: Path, *, unless_gone: ProcessId | None = None) -> ProcessId | None:
    """Waits until ``record`` names a process; None if that takes too long or ``unless_gone`` ends before it does."""
    try:
        async with asyncio.timeout(SPAWN_DEADLINE_S):
            while (process := read_record(record)) is None and (unless_gone is None or unless_gone.alive()):  # noqa: ASYNC110
                await asyncio.sleep(_POLL_S)  # the writer is not our child: there is nothing to wait on
    except TimeoutError:
        return None
    return process


def _settle(future: asyncio.Future[None]) -> None:
    if not future.done():
        future.set_result(None)


def _launch(command: Sequence[str], record: Path, env: Mapping[str, str], cwd: Path, stdout: Path, stderr: Path) -> None:
    record.unlink(missing_ok=True)
    try:
        with stdout.open("ab") as out, stderr.open("ab") as err:
            subprocesses.run(
                ["setsid", "--fork", "/bin/sh", "-c", _RECORD_SELF, str(record), *command],
                check=True,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=err,
                env=dict(env),
                cwd=cwd,
                timeout=SPAWN_DEADLINE_S,
            )
    except (OSError, subprocess.SubprocessError) as error:
        raise ContainerFailed(
            f"cannot start {command[0]}: {error}", hint="check the command, the directory and the log files"
        ) from error


def _read(path: Path) -> str:
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return path.read_text(errors="replace")
    return ""


def _state(line: str) -> str:
    return line.rpartition(") ")[2][:1]
