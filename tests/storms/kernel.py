"""What runs on a machine, as the kernel has it: the cgroups of its containers, and the environment of the processes in them."""

import os
import re
from pathlib import Path
from typing import NamedTuple

from veil.host.runtime.machine.detached import ProcessId, identify
from veil.host.runtime.machine.leftovers import cgroup_roots

VERSION = "STORM_VERSION"
"""The variable that tells one template of a workload from the next."""

_INSTANCE = re.compile(r"(?P<workload>.+)-(?P<generation>\d+)-(?P<number>\d+)")


class Replica(NamedTuple):
    """One replica of one template of a workload, wherever it runs."""

    workload: str
    generation: int
    number: int
    version: int

    @property
    def instance(self) -> str:
        """Its Instance's name."""
        return f"{self.workload}-{self.generation}-{self.number}"


class Kernel:
    """Reads all containers below one cgroup. A process's environment is read once: it stays as it was at its start."""

    def __init__(self, cgroup_parent: str) -> None:
        self._parent = cgroup_parent.lstrip("/")
        self._known: dict[ProcessId, Replica] = {}

    def running(self) -> set[Replica]:
        known, self._known = self._known, {}
        for file in self._process_lists():
            for process in _processes_in(file):
                replica = known.get(process) or _replica_of(process)
                if replica is not None:  # else it is runc, about to become the program
                    self._known[process] = replica
        return set(self._known.values())

    def _process_lists(self) -> list[Path]:
        """Every hierarchy has the same containers: one is enough. They may go while this looks."""
        for root in cgroup_roots():
            if found := [Path(path, "cgroup.procs") for path, _, _ in os.walk(root / self._parent)]:
                return found
        return []


def _processes_in(file: Path) -> list[ProcessId]:
    try:
        pids = [int(pid) for pid in file.read_text().split()]
    except OSError:
        return []
    return [process for process in map(identify, pids) if process is not None]


def _replica_of(process: ProcessId) -> Replica | None:
    try:
        text = Path(f"/proc/{process.pid}/environ").read_text(errors="replace")
    except OSError:
        return None
    variables = dict(entry.split("=", 1) for entry in text.split("\0") if "=" in entry)
    instance = _INSTANCE.fullmatch(variables.get("VEIL_INSTANCE", ""))
    if instance is None or VERSION not in variables:
        return None
    return Replica(instance["workload"], int(instance["generation"]), int(instance["number"]), int(variables[VERSION]))
