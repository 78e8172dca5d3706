"""What starting containers costs in CPU, by the kernel's accounts of cgroups: of processes that last some milliseconds, the times
in ``/proc`` say nothing."""

import os

from veil.host.runtime.machine.leftovers import cgroup_roots


class CpuAccount:
    """Of this process with everything it starts from now on, and of the containers below ``containers``, an absolute cgroup path.

    Until :meth:`close` this process is in a cgroup of its own. Raises StopIteration where the kernel keeps no such accounts.
    """

    def __init__(self, containers: str) -> None:
        files = {"cpuacct.usage": 1e9, "cpu.stat": 1e6}
        roots = sorted(cgroup_roots(), key=lambda root: not (root / "cpuacct.usage").exists())
        root, self._file = next((root, file) for root in roots for file in files if (root / file).exists())
        self._units_per_s = files[self._file]
        self._before, self._own = root / "cgroup.procs", root / f"veil-bench-{os.getpid()}"
        self._containers = root / containers.lstrip("/")
        self._own.mkdir()
        (self._own / "cgroup.procs").write_text(str(os.getpid()))

    def used_s(self) -> float:
        """Seconds since the process was moved, or the containers were made."""
        paths = [cgroup / self._file for cgroup in (self._own, self._containers)]
        return sum(float(path.read_text().split()[-1 if self._file != "cpu.stat" else 1]) for path in paths) / self._units_per_s

    def close(self) -> None:
        """When everything that was started has ended."""
        self._before.write_text(str(os.getpid()))
        self._own.rmdir()
