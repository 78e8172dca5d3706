"""Reads a container's memory and load from its cgroup, and renders them as the kernel does the machine's.

A container without a limit of memory has the size of its group, or of the machine. Its use is always its own.
Source: proc(5), sysinfo(2); the kernel's documentation of both versions of cgroups.
"""

import functools
import math
import os
import re
import struct
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from veil.base import presence

PLACES = {
    "meminfo": "/proc/meminfo",
    "loadavg": "/proc/loadavg",
    "cpuinfo": "/proc/cpuinfo",
    "stat": "/proc/stat",
    "online": "/sys/devices/system/cpu/online",
}
"""A container finds the files at these places, by name."""

NODE_MEMINFO = "node-meminfo"
"""A guest finds this file as that of its only NUMA node, from which hwloc takes the size of the memory."""

OPTIONS = ("bind", "ro", "nosuid", "nodev", "noexec")

_UNLIMITED_BYTES = 1 << 60
"""cgroup v1 has a number of that size for no limit, v2 a word."""
_LIMITS = (("memory.limit_in_bytes", "memory.usage_in_bytes"), ("memory.max", "memory.current"))
_AVERAGED_S = (60.0, 300.0, 900.0)
_LEAST_SHOWN_LOAD = 0.005
"""A load below this is shown as 0.00."""

_TICKS_PER_S = os.sysconf("SC_CLK_TCK")

_SYSINFO = struct.Struct("3Q6QH2QI4x")
"""``struct sysinfo`` after its first field, the uptime."""
_LOAD_SCALE = 1 << 16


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
    """Holds how many processors were busy on average over 1, 5 and 15 minutes, and the reading that the next one builds on.

    ``kernel_s`` is the part of ``cpu_s`` that the kernel took for the program.
    """

    averages: tuple[float, ...] = (0.0, 0.0, 0.0)
    cpu_s: float
    kernel_s: float = 0.0
    at_s: float

    @property
    def is_idle(self) -> bool:
        return max(self.averages) < _LEAST_SHOWN_LOAD

    def later(self, cpu_s: float, at_s: float, kernel_s: float = 0.0) -> Load:
        passed_s = max(at_s - self.at_s, 1e-3)
        busy = max(0.0, cpu_s - self.cpu_s) / passed_s
        faded = [math.exp(-passed_s / span_s) for span_s in _AVERAGED_S]
        averages = tuple(before * part + busy * (1 - part) for before, part in zip(self.averages, faded, strict=True))
        return Load(averages=averages, cpu_s=cpu_s, kernel_s=kernel_s, at_s=at_s)


def of_processors(count: int) -> dict[str, str | bytes]:
    """Returns the files that show ``count`` processors, by name."""
    return {
        "cpuinfo": cpuinfo(_machines("cpuinfo"), count),
        "online": _machines("online") if count >= processors(0) else cpu_list(count),
    }


def of_use(memory: Memory, load: Load, tasks: int, count: int) -> dict[str, str | bytes]:
    """Returns the files that show what a container uses, by name."""
    loads = (int(average * _LOAD_SCALE) for average in load.averages)
    free = max(0, memory.limit - memory.used)
    return {
        "meminfo": meminfo(memory, _machines("meminfo")),
        NODE_MEMINFO: node_meminfo(memory),
        "loadavg": loadavg(load, tasks),
        "stat": stat(load, tasks, count),
        "sysinfo": _SYSINFO.pack(*loads, memory.limit, free, memory.shared, 0, 0, 0, min(tasks, 0xFFFF), 0, 0, 1),
    }


def cpu_list(count: int) -> str:
    return f"0-{count - 1}\n" if count > 1 else "0\n"


def is_own(mount: Mapping[str, Any]) -> bool:
    """True if this mount of a specification is a file of the container's view. No volume has these options."""
    return mount["type"] == "bind" and tuple(mount["options"]) == OPTIONS


def processors(cpu_milli: int) -> int:
    """Returns how many processors a container can keep busy; ``cpu_milli`` is 0 for no limit."""
    here = len(os.sched_getaffinity(0))
    return min(here, -(-cpu_milli // 1000)) if cpu_milli else here


def cpuinfo(machine: str, count: int) -> str:
    """Returns the first ``count`` processors of the machine's file, and its other sections. Pure."""
    parts = machine.split("\n\n")
    processor_parts = [part for part in parts if part.startswith("processor")]
    text = "\n\n".join(part for part in parts if part not in processor_parts[count:])
    return re.sub(r"(?m)^((?:siblings|cpu cores)\s*: )(\d+)", lambda line: f"{line[1]}{min(count, int(line[2]))}", text)


def loadavg(load: Load, tasks: int) -> str:
    """Returns a /proc/loadavg in which one task runs: the one that reads it. Pure."""
    return f"{' '.join(f'{average:.2f}' for average in load.averages)} 1/{tasks} {tasks}\n"


def stat(load: Load, tasks: int, count: int) -> str:
    """Returns a /proc/stat of ``count`` processors that share the container's CPU time, and were otherwise idle since the boot.

    Programs count the "cpu" lines. The boot time is the real one, because programs compute from it when a process started.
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


def meminfo(memory: Memory, machine: str) -> str:
    """Returns a /proc/meminfo with the names in the machine's and a cgroup's figures. Pure."""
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


def node_meminfo(memory: Memory) -> str:
    """Returns the ``meminfo`` of a NUMA node that has all of a cgroup's memory. Pure."""
    used = min(memory.used, memory.limit)
    figures = {"MemTotal": memory.limit, "MemFree": memory.limit - used, "MemUsed": used}
    return "".join(f"Node 0 {name + ':':<16}{figure // 1024:>8} kB\n" for name, figure in figures.items())


def _line(line: str, own: dict[str, int]) -> str:
    name, _, value = line.partition(":")
    if name == "Hugepagesize":
        return line
    unit = " kB" if value.endswith(" kB") else ""
    return f"{name + ':':<16}{own.get(name, 0) // 1024:>8}{unit}"


def memory_limit(roots: Sequence[Path], group: str) -> int:
    """Returns the limit of ``group``, or of the next above it that has one; the machine's memory where none has."""
    for root in roots:
        for limit_file, _ in _LIMITS:
            directory = root / group.lstrip("/")
            while directory != root:
                with suppress(FileNotFoundError):  # a group that has just been removed still lies below the others
                    text = (directory / limit_file).read_text().strip()
                    if text.isdecimal() and int(text) < _UNLIMITED_BYTES:
                        return int(text)
                directory = directory.parent
    return os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")


def memory_of(roots: Sequence[Path], group: str) -> Memory:
    """Returns what ``group`` itself uses, and its :func:`memory_limit`."""
    limit = memory_limit(roots, group)
    for directory in (root / group.lstrip("/") for root in roots):
        for _, usage_file in _LIMITS:
            if presence.exists(directory / usage_file):
                return _memory(directory, limit, usage_file)
    return Memory(limit=limit)


def _memory(directory: Path, limit: int, usage_file: str) -> Memory:
    figures = _figures(directory / "memory.stat")

    def figure(*names: str) -> int:
        return next((figures[name] for name in names if name in figures), 0)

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
        if presence.exists(file := directory / "cpuacct.usage"):
            return int(file.read_text()) / 1e9, _figures(directory / "cpuacct.stat")["system"] / _TICKS_PER_S
        if presence.exists(file := directory / "cpu.stat"):
            figures = _figures(file)
            if "usage_usec" in figures:  # v1 has a file of that name, too, with other figures
                return figures["usage_usec"] / 1e6, figures["system_usec"] / 1e6
    return None


def _figures(file: Path) -> dict[str, int]:
    return {name: int(figure) for name, figure in map(str.split, file.read_text().splitlines())}


def tasks_of(roots: Sequence[Path], group: str) -> int:
    files = [file for root in roots if presence.exists(file := root / group.lstrip("/") / "pids.current")]
    return int(files[0].read_text()) if files else 1


@functools.cache
def _machines(name: str) -> str:
    """Returns the machine's file as it was first read, because the kernel is slow to list many processors."""
    path = Path(PLACES[name])
    return path.read_text() if presence.exists(path) else ""
