"""Counts what runs, by the kernel's word: neither Veil's answer nor its peer's is believed when their times are compared."""

import os
import time
from collections.abc import Sequence
from pathlib import Path

from veil.host.runtime.machine.leftovers import cgroup_roots

LOOK_S = 0.01
LOOKING_SHARE = 0.02
"""Of a core at most: what is measured has to share the machine with who looks."""

LOOK_MAX_S = 0.25
"""The longest pause between two looks. The pause after one slow look would otherwise count as the time of what is measured."""


class Programs:
    """The programs of all containers whose cgroups are below ``cgroup_parents``."""

    def __init__(self, cgroup_parents: Sequence[str]) -> None:
        self._parents = [parent.lstrip("/") for parent in cgroup_parents]
        self._roots = cgroup_roots()
        self._found: dict[tuple[str, str], list[int]] = {}
        """By argument and cgroup. A cgroup is not read again while these programs live."""

    def pids(self, argument: str) -> list[int]:
        """Returns the programs that run and were given ``argument``."""
        found: dict[tuple[str, str], list[int]] = {}
        cgroups = self._tops()
        while cgroups:
            cgroup = cgroups.pop()
            known = self._found.get((argument, cgroup))
            if not known or not all(os.access(f"/proc/{pid}", os.F_OK) for pid in known):
                known = [int(pid) for pid in _read(f"{cgroup}/cgroup.procs").split() if _was_given(pid, argument)]
                cgroups += _below(cgroup)
            found[argument, cgroup] = known
        self._found = found
        return [pid for pids in found.values() for pid in pids]

    def count(self, argument: str) -> int:
        """How many programs run that were given ``argument``."""
        return len(self.pids(argument))

    def wait(self, argument: str, wanted: int, deadline_s: float, *, but: int | None = None) -> float:
        """Unix seconds when exactly ``wanted`` run, not counting the pid ``but``. Raises TimeoutError.

        The time is halfway between the last two looks, because looks are further apart where there are more cgroups.
        """
        before_s = time.time()
        end_s = before_s + deadline_s
        while True:
            began_s, cpu_s = time.time(), time.thread_time()
            if (running := len(set(self.pids(argument)) - {but})) == wanted:
                return (before_s + time.time()) / 2
            if began_s > end_s:
                raise TimeoutError(f"{running} programs run after {deadline_s:.0f} s, not {wanted}")
            before_s = began_s
            time.sleep(pause_after(time.thread_time() - cpu_s))

    def _tops(self) -> list[str]:
        """Each parent, in the first hierarchy that has it."""
        tops = [next((top for root in self._roots if (top := root / parent).is_dir()), None) for parent in self._parents]
        return [str(top) for top in tops if top is not None]


def pause_after(look_s: float) -> float:
    """Returns how long to wait after a look that took so much processor time."""
    return min(LOOK_MAX_S, max(LOOK_S, look_s / LOOKING_SHARE))


def _was_given(pid: str, argument: str) -> bool:
    """False for runc, which prepares the container and then becomes the program."""
    arguments = _read(f"/proc/{pid}/cmdline").split("\0")
    return argument in arguments and not arguments[0].startswith("runc")


def _below(cgroup: str) -> list[str]:
    """Empty when it is gone."""
    try:
        return [entry.path for entry in os.scandir(cgroup) if entry.is_dir()]
    except OSError:
        return []


def _read(path: str) -> str:
    """Empty when it is gone."""
    try:
        return Path(path).read_text(errors="replace")
    except OSError:
        return ""
