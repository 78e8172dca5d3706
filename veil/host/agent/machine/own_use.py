"""Measures what the machine spends besides the containers: the memory of the node's processes and of its runtime."""

import asyncio
import contextlib
import logging
import re
from pathlib import Path

import psutil

from veil.host.runtime.sockets import listener

log = logging.getLogger(__name__)

PERIOD_S = 30.0

_PSS = re.compile(r"^Pss:\s+(\d+) kB$", re.MULTILINE)


class OwnUse:
    """Measures the node's own memory at each :meth:`sync`, which is level-triggered.

    ``runtime`` is the socket of a container daemon that runs for this node; None if there is none.
    """

    def __init__(self, runtime: Path | None = None) -> None:
        self._runtime = runtime
        self.memory_bytes = 0
        """The highest figure so far, because an idle evaluator will need its memory again."""

    async def sync(self) -> None:
        """Measures again; a process that has ended meanwhile counts as 0."""
        self.memory_bytes = max(self.memory_bytes, await asyncio.to_thread(self._measure_bytes))

    def _measure_bytes(self) -> int:
        own = psutil.Process()
        pids = {own.pid, *(child.pid for child in own.children(recursive=True))}
        if self._runtime is not None and (daemon := listener(self._runtime)) is not None:
            pids.add(daemon)
        return sum(map(memory_of, pids))


def memory_of(pid: int) -> int:
    """Returns a process's memory, with its part of what it shares; 0 for one that is gone, or is not ours to look into."""
    with contextlib.suppress(OSError):
        if match := _PSS.search(Path(f"/proc/{pid}/smaps_rollup").read_text()):
            return int(match[1]) * 1024
    return 0
