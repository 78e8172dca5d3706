"""Finds a container's first process among those of its control group. It need not have the least id: ids wrap around."""

from collections.abc import Iterable
from pathlib import Path

from veil.host.runtime.machine.detached import identify


def first_process(pids: Iterable[int]) -> int | None:
    """Returns the id of the oldest of these processes, or None if all have ended."""
    alive = [process for process in map(identify, pids) if process is not None]
    return min(alive, key=lambda process: (process.start_ticks, process.pid)).pid if alive else None


def runs_its_program(pid: int) -> bool:
    """Returns False while the process is runc, which prepares the container, and once it is ending.

    runc prepares a container in three processes, of which two end. A process that is ending has no command line.
    """
    try:
        command_line = Path(f"/proc/{pid}/cmdline").read_bytes()
    except OSError:
        return False
    return bool(command_line) and not command_line.startswith(b"runc")
