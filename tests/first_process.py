"""Finds a container's first process among those of its control group. It need not have the least id: ids wrap around."""

from collections.abc import Iterable

from veil.runtime.machine.detached import identify


def first_process(pids: Iterable[int]) -> int | None:
    """Returns the id of the oldest of these processes, or None if all have ended."""
    alive = [process for process in map(identify, pids) if process is not None]
    return min(alive, key=lambda process: (process.start_ticks, process.pid)).pid if alive else None
