"""Counts what runs, by the kernel's word: neither Veil's answer nor its peer's is believed when their times are compared."""

import time
from collections.abc import Sequence
from pathlib import Path

from veil.runtime.machine.leftovers import cgroup_roots

LOOK_S = 0.01
LOOKING_SHARE = 0.02
"""Of a core at most: what is measured has to share the machine with who looks."""


class Programs:
    """The programs of all containers whose cgroups are below ``cgroup_parents``."""

    def __init__(self, cgroup_parents: Sequence[str]) -> None:
        self._parents = [parent.lstrip("/") for parent in cgroup_parents]
        self._arguments: dict[str, list[str]] = {}
        """By pid. They are read once: a program keeps them."""

    def count(self, argument: str) -> int:
        """How many programs run that were given ``argument``."""
        pids = {pid for cgroup in self._cgroups() for pid in _read(cgroup / "cgroup.procs").split()}
        self._arguments = {pid: known for pid, known in self._arguments.items() if pid in pids}
        for pid in pids - set(self._arguments):
            arguments = _read(Path("/proc", pid, "cmdline")).split("\0")
            if arguments[0] and not arguments[0].startswith("runc"):  # which prepares the container, then becomes the program
                self._arguments[pid] = arguments
        return sum(argument in arguments for arguments in self._arguments.values())

    def wait(self, argument: str, wanted: int, deadline_s: float) -> float:
        """Unix seconds when exactly ``wanted`` run. Raises TimeoutError."""
        end_s = time.time() + deadline_s
        while True:
            began_s = time.time()
            if (running := self.count(argument)) == wanted:
                return began_s
            if began_s > end_s:
                raise TimeoutError(f"{running} programs run after {deadline_s:.0f} s, not {wanted}")
            time.sleep(max(LOOK_S, (time.time() - began_s) / LOOKING_SHARE))

    def _cgroups(self) -> list[Path]:
        """One directory a container, in the first hierarchy that has its parent."""
        tops = [next((top for root in cgroup_roots() if (top := root / parent).is_dir()), None) for parent in self._parents]
        return [path for top in tops if top is not None for path in top.iterdir() if path.is_dir()]


def _read(path: Path) -> str:
    """Empty when it is gone."""
    try:
        return path.read_text(errors="replace")
    except OSError:
        return ""
