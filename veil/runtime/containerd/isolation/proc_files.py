"""Shows a container its own memory, load and processors as the machine's, because programs size themselves by what they read.

The kernel has these files for the whole machine alone. So a container finds others in their place, which are written anew as
often as the kernel counts the load. One without a limit of memory shares that of all containers, or the machine's.
Source: proc(5); the kernel's documentation of both versions of cgroups.
"""

import asyncio
import functools
import logging
import math
import os
import shutil
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from veil.runtime.machine.leftovers import cgroup_roots

log = logging.getLogger(__name__)

PERIOD_S = 5.0

PLACES = {
    "meminfo": "/proc/meminfo",
    "loadavg": "/proc/loadavg",
    "cpuinfo": "/proc/cpuinfo",
    "stat": "/proc/stat",
    "online": "/sys/devices/system/cpu/online",
}
"""A container finds the files at these places, by name. What else tells of the machine stays: docs/concepts/your-machine.md."""

_OPTIONS = ("bind", "ro", "nosuid", "nodev", "noexec")

_UNLIMITED_BYTES = 1 << 60
"""cgroup v1 has a number of that size for no limit, v2 a word."""
_LIMITS = (("memory.limit_in_bytes", "memory.usage_in_bytes"), ("memory.max", "memory.current"))
_AVERAGED_S = (60.0, 300.0, 900.0)
_SHOWN = 0.005
"""What is rounded to nothing."""

_TICKS_PER_S = os.sysconf("SC_CLK_TCK")

_roots = functools.cache(cgroup_roots)


@dataclass(frozen=True, slots=True, kw_only=True)
class Memory:
    """The memory of a cgroup. ``cached`` is the part of ``used`` that files take, ``idle`` what of it can be dropped at once."""

    limit: int
    used: int = 0
    cached: int = 0
    idle: int = 0
    shared: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Load:
    """How many processors were busy on average, over 1, 5 and 15 minutes, and what that is counted on from.

    ``kernel_s`` is the part of ``cpu_s`` that the kernel took for the program.
    """

    averages: tuple[float, ...] = (0.0, 0.0, 0.0)
    cpu_s: float
    kernel_s: float = 0.0
    at_s: float

    @property
    def is_idle(self) -> bool:
        return max(self.averages) < _SHOWN

    def later(self, cpu_s: float, at_s: float, kernel_s: float = 0.0) -> "Load":
        passed_s = max(at_s - self.at_s, 1e-3)
        busy = max(0.0, cpu_s - self.cpu_s) / passed_s
        faded = [math.exp(-passed_s / span_s) for span_s in _AVERAGED_S]
        averages = tuple(before * part + busy * (1 - part) for before, part in zip(self.averages, faded, strict=True))
        return Load(averages=averages, cpu_s=cpu_s, kernel_s=kernel_s, at_s=at_s)


class OwnMachines:
    """Writes the files of all containers, a directory for each in ``home``.

    Their cgroups are below ``parent``. Every method blocks.
    """

    def __init__(self, home: Path, parent: str) -> None:
        self._home = home
        self._parent = parent
        self._loads: dict[str, Load] = {}
        self._resized: set[str] = set()

    async def keep_up(self) -> None:
        """Renews the files again and again; never ends by itself."""
        while True:
            await asyncio.to_thread(self.renew)
            await asyncio.sleep(PERIOD_S)

    def mounts(self, id: str) -> list[dict[str, Any]]:
        """Returns the mounts of a container's files, for its specification."""
        return [
            {"destination": place, "type": "bind", "source": str(self._home / id / name), "options": list(_OPTIONS)}
            for name, place in PLACES.items()
            if Path(place).exists()
        ]

    def lay(self, id: str, spec: Mapping[str, Any], cpu_milli: int) -> None:
        """Writes a container's files before it is made from ``spec``, which may be one without such files. Raises OSError."""
        if not any(is_own(mount) for mount in spec["mounts"]):
            return
        memory_bytes = spec["linux"]["resources"].get("memory", {}).get("limit", 0)
        (self._home / id).mkdir(parents=True, exist_ok=True)
        memory = Memory(limit=memory_bytes) if memory_bytes else memory_of(_roots(), self._parent)
        self._write(id, "meminfo", meminfo(memory))
        self._write(id, "loadavg", loadavg(Load(cpu_s=0.0, at_s=0.0), 1))
        self.set_processors(id, cpu_milli)

    def set_processors(self, id: str, cpu_milli: int) -> None:
        """Writes the files that show processors, also for a container that runs; 0 for no limit. Raises OSError."""
        count = processors(cpu_milli)
        self._write(id, "cpuinfo", cpuinfo(_machines("cpuinfo"), count))
        self._write(id, "stat", stat(Load(cpu_s=0.0, at_s=0.0), 1, count))
        self._write(id, "online", _machines("online") if count >= processors(0) else f"0-{count - 1}\n" if count > 1 else "0\n")

    def note_new_limits(self, id: str) -> None:
        """Has the next renewal write a container's files, even if it is idle."""
        self._resized.add(id)

    def renew(self) -> None:
        """Writes what has changed since, for all containers that run. One that did nothing has changed nothing."""
        names = [path.name for path in self._home.iterdir()] if self._home.is_dir() else []
        self._loads = {id: load for id, load in self._loads.items() if id in names}
        machine = Path("/proc/meminfo").read_text()
        for id in names:
            try:
                self._renew(id, machine)
            except OSError as error:  # its cgroup or its files are being removed, mostly
                log.debug("%s: %s", id, error)

    def _renew(self, id: str, machine: str) -> None:
        group, now_s = f"{self._parent}/{id}", time.monotonic()
        if (used := used_cpu_s(_roots(), group)) is None:
            self._loads.pop(id, None)
            return
        before, (cpu_s, kernel_s) = self._loads.get(id), used
        load = self._loads[id] = (before or Load(cpu_s=cpu_s, at_s=now_s)).later(cpu_s, now_s, kernel_s)
        if before is None or not before.is_idle or before.cpu_s != cpu_s or id in self._resized:
            self._resized.discard(id)
            tasks = _tasks(_roots(), group)
            self._write(id, "loadavg", loadavg(load, tasks), new=False)
            self._write(id, "meminfo", meminfo(memory_of(_roots(), group), machine), new=False)
            if (file := self._home / id / "stat").exists():  # not of a container of before there was one
                self._write(id, "stat", stat(load, tasks, file.read_text().count("\ncpu")), new=False)

    def forget(self, id: str) -> None:
        """Removes a container's files. Nothing there = done."""
        self._resized.discard(id)
        shutil.rmtree(self._home / id, ignore_errors=True)

    def _write(self, id: str, name: str, text: str, *, new: bool = True) -> None:
        """Writes a file in place: a container has the file itself mounted."""
        file = os.open(self._home / id / name, os.O_WRONLY | os.O_CLOEXEC | (os.O_CREAT if new else 0), 0o444)
        try:
            os.truncate(file, os.pwrite(file, text.encode(), 0))
        finally:
            os.close(file)


def is_own(mount: Mapping[str, Any]) -> bool:
    """True if this mount of a specification is one of these files."""
    return mount["type"] == "bind" and mount["destination"] in PLACES.values()


def processors(cpu_milli: int) -> int:
    """Returns how many processors a container can keep busy; ``cpu_milli`` is 0 for no limit."""
    here = len(os.sched_getaffinity(0))
    return min(here, -(-cpu_milli // 1000)) if cpu_milli else here


def cpuinfo(machine: str, count: int) -> str:
    """Returns the first ``count`` processors of the machine's file, and what is not of one. Pure."""
    parts = machine.split("\n\n")
    own = [part for part in parts if part.startswith("processor")]
    return "\n\n".join(part for part in parts if part not in own[count:])


def loadavg(load: Load, tasks: int) -> str:
    """Returns a /proc/loadavg in which one task runs: the one that reads it. Pure."""
    return f"{' '.join(f'{average:.2f}' for average in load.averages)} 1/{tasks} {tasks}\n"


def stat(load: Load, tasks: int, count: int) -> str:
    """Returns a /proc/stat of ``count`` processors that share what the container used, and rested else since the machine began.

    Programs count the "cpu" lines.

    When that was is the truth: programs find out by it when another one started.
    """
    up_s = time.clock_gettime(time.CLOCK_BOOTTIME)

    def line(name: str, part: int) -> str:
        user, kernel = (int(used_s * _TICKS_PER_S / part) for used_s in (load.cpu_s - load.kernel_s, load.kernel_s))
        idle = max(0, int(up_s * _TICKS_PER_S * count / part) - user - kernel)
        return f"{name} {user} 0 {kernel} {idle} 0 0 0 0 0 0\n"

    each = "".join(line(f"cpu{number}", count) for number in range(count))
    others = {
        "intr": 0,
        "ctxt": 0,
        "btime": int(time.time() - up_s),
        "processes": tasks,
        "procs_running": 1,
        "procs_blocked": 0,
        "softirq": 0,
    }
    return line("cpu ", 1) + each + "".join(f"{name} {figure}\n" for name, figure in others.items())


def meminfo(memory: Memory | None, machine: str | None = None) -> str:
    """Returns a /proc/meminfo with the machine's names and a cgroup's figures; the machine's own where there is no limit."""
    machine = Path("/proc/meminfo").read_text() if machine is None else machine
    if memory is None:
        return machine
    free = max(0, memory.limit - memory.used)
    own = {
        "MemTotal": memory.limit,
        "MemFree": free,
        "MemAvailable": min(memory.limit, free + memory.idle),
        "Cached": memory.cached,
        "Shmem": memory.shared,
        "AnonPages": max(0, memory.used - memory.cached),
    }
    return "".join(f"{_line(line, own)}\n" for line in machine.splitlines())


def _line(line: str, own: dict[str, int]) -> str:
    name, _, value = line.partition(":")
    if name == "Hugepagesize":
        return line
    unit = " kB" if value.endswith(" kB") else ""
    return f"{name + ':':<16}{own.get(name, 0) // 1024:>8}{unit}"


def memory_of(roots: Sequence[Path], group: str) -> Memory | None:
    """Returns the memory of ``group``, or of the next above it that has a limit; None where nothing has one."""
    for root in roots:
        for limit_file, usage_file in _LIMITS:
            directory = root / group.lstrip("/")
            while directory != root and (directory / limit_file).exists():
                text = (directory / limit_file).read_text().strip()
                if text.isdecimal() and int(text) < _UNLIMITED_BYTES:
                    return _memory(directory, int(text), usage_file)
                directory = directory.parent
    return None


def _memory(directory: Path, limit: int, usage_file: str) -> Memory:
    said = _figures(directory / "memory.stat")

    def figure(*names: str) -> int:
        return next((said[name] for name in names if name in said), 0)

    return Memory(
        limit=limit,
        used=int((directory / usage_file).read_text()),
        cached=figure("total_cache", "file"),
        idle=figure("total_inactive_file", "inactive_file"),
        shared=figure("total_shmem", "shmem"),
    )


def used_cpu_s(roots: Sequence[Path], group: str) -> tuple[float, float] | None:
    """Returns the processor time that a group has used, and the kernel's part of it. None for no such group."""
    for root in roots:
        directory = root / group.lstrip("/")
        if (file := directory / "cpuacct.usage").exists():
            return int(file.read_text()) / 1e9, _figures(directory / "cpuacct.stat")["system"] / _TICKS_PER_S
        if (file := directory / "cpu.stat").exists():
            figures = _figures(file)
            if "usage_usec" in figures:  # v1 has a file of that name, too, with other figures
                return figures["usage_usec"] / 1e6, figures["system_usec"] / 1e6
    return None


def _figures(file: Path) -> dict[str, int]:
    return {name: int(figure) for name, figure in map(str.split, file.read_text().splitlines())}


def _tasks(roots: Sequence[Path], group: str) -> int:
    files = [file for root in roots if (file := root / group.lstrip("/") / "pids.current").exists()]
    return int(files[0].read_text()) if files else 1


@functools.cache
def _machines(name: str) -> str:
    """A file that does not change; of many processors the kernel takes a while to tell."""
    path = Path(PLACES[name])
    return path.read_text() if path.exists() else ""
