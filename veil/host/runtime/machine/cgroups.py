"""Sets the limits of a cgroup, and reads back which of them the kernel enforces. All of it blocks.

A write proves nothing: a controller may be switched off, and another program may change a file later. So :func:`set_limits` does
what it can, and :func:`missing_limits` alone judges. Cgroups are named by absolute paths, the same in v1 and v2.
Source: the kernel's admin-guide/cgroup-v2 and admin-guide/cgroup-v1/memory.
"""

import functools
import logging
import os
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from veil.base import presence
from veil.host.runtime.isolation import CPU_PERIOD_US, cpu_quota_us
from veil.host.runtime.machine.leftovers import cgroup_roots

log = logging.getLogger(__name__)

SWAPS = Path("/proc/swaps")

_MEMORY = {"memory.max": ("memory.current", ""), "memory.limit_in_bytes": ("memory.usage_in_bytes", "total_")}
"""For the limit's file in v2 and v1: the file of what is in use, and the prefix of the sums in ``memory.stat``."""

_NO_LIMIT = 1 << 60
"""cgroup v1 has a larger number for no limit of memory."""

roots = functools.cache(cgroup_roots)
"""The cgroup hierarchies are looked for once: they stay where they are, and the search costs more with each container."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CgroupLimits:
    """What the processes in and below a cgroup may use together; 0 for no limit. They never get swap."""

    memory_bytes: int
    pids: int
    cpu_milli: int = 0


UNLIMITED = CgroupLimits(memory_bytes=0, pids=0)


def set_limits(cgroup: str, limits: CgroupLimits) -> None:
    """Makes the cgroup, and sets each limit that the machine accepts.

    A memory limit below what is in use is not set: it would end programs that run. The root cgroup is left alone.
    """
    if not cgroup.strip("/"):
        return
    quota_us = cpu_quota_us(limits.cpu_milli) if limits.cpu_milli else 0
    values = {
        "memory.max": limits.memory_bytes or "max",
        "memory.limit_in_bytes": limits.memory_bytes or -1,
        "memory.swap.max": 0,
        "pids.max": limits.pids or "max",
        "cpu.max": f"{quota_us or 'max'} {CPU_PERIOD_US}",
        "cpu.cfs_period_us": CPU_PERIOD_US,
        "cpu.cfs_quota_us": quota_us or -1,
    }
    for root in roots():
        directory = _make(root, cgroup)
        for name, value in values.items():
            if not (name in _MEMORY and 0 < limits.memory_bytes < _needed_bytes(directory, *_MEMORY[name])):
                _write(directory / name, value)
        if _number(directory / "memory.swappiness"):  # v1: only new cgroups inherit it
            for path in (directory / "memory.swappiness", *presence.glob(directory, "*/memory.swappiness")):
                _write(path, 0)


def set_cpu_quota(cgroup: str, cpu_milli: int) -> None:
    """Changes the quota of a cgroup that :func:`set_limits` has made; 0 for none."""
    quota_us = cpu_quota_us(cpu_milli) if cpu_milli else 0
    write_first(cgroup, {"cpu.max": quota_us or "max", "cpu.cfs_quota_us": quota_us or -1})


def write_first(cgroup: str, values: Mapping[str, object]) -> None:
    """Writes the first of these files that the cgroup has in any hierarchy."""
    for root in roots():
        for name, value in values.items():
            if os.path.exists(path := f"{root}/{cgroup}/{name}"):
                _write(Path(path), value)
                return


def numbers_below(cgroup: str, *names: str) -> dict[str, int]:
    """Returns the number in one of these files for each cgroup directly below, unless it stands for none."""
    tops = [top for root in roots() for name in names if presence.exists(top := root / cgroup.lstrip("/") / name)]
    below = {child.name: _number(child / top.name) for top in tops for child in top.parent.iterdir() if presence.is_dir(child)}
    return {child: number for child, number in below.items() if number and number < _NO_LIMIT}


def limits_below(cgroup: str, requests: Mapping[str, int] | None = None) -> list[CgroupLimits]:
    """Returns the limits on memory and CPU of each cgroup directly below that has a process. A quota also counts without one.

    A cgroup's memory in ``requests`` stands for a missing limit.
    """
    running = numbers_below(cgroup, "pids.current")
    memory = {**(requests or {}), **numbers_below(cgroup, *_MEMORY)}
    quotas = numbers_below(cgroup, "cpu.max", "cpu.cfs_quota_us")
    return [
        CgroupLimits(
            memory_bytes=memory.get(child, 0) if child in running else 0,
            pids=0,
            cpu_milli=quotas.get(child, 0) * 1000 // CPU_PERIOD_US,
        )
        for child in running | quotas
    ]


def move_into(cgroup: str, pid: int) -> None:
    """Moves a process into the cgroup, in each hierarchy that accepts it."""
    for root in roots():
        _write(root / cgroup.lstrip("/") / "cgroup.procs", pid)


def missing_limits(cgroup: str, limits: CgroupLimits, *, pid: int = 0) -> list[str]:
    """Returns the names of the limits that the kernel does not enforce. A stricter one counts: the kernel rounds memory down.

    With ``pid``, only the hierarchies count in which that process is in the cgroup.
    """
    places = [root / cgroup.lstrip("/") for root in roots()]
    if pid:
        places = [place for place in places if str(pid) in _read(place / "cgroup.procs").split()]

    def holds(most: int, *names: str) -> bool:
        numbers = (_number(place / name) for name in names for place in places)
        return any(number is not None and number <= most for number in numbers)

    held = {
        "memory": not limits.memory_bytes or holds(limits.memory_bytes, *_MEMORY),
        "swap": not _has_swap() or holds(0, "memory.swap.max", "../memory.swap.max", "memory.swappiness"),
        "processes": not limits.pids or holds(limits.pids, "pids.max"),
        "CPU": not limits.cpu_milli or holds(cpu_quota_us(limits.cpu_milli), "cpu.max", "cpu.cfs_quota_us"),
    }
    return [name for name, is_held in held.items() if not is_held]


def _make(root: Path, cgroup: str) -> Path:
    """Makes a cgroup, and enables the controllers in each one above it. In v2 it gets their files only then."""
    directory = root
    for part in Path(cgroup.lstrip("/")).parts:
        for controller in ("memory", "pids", "cpu"):
            _write(directory / "cgroup.subtree_control", f"+{controller}")
        directory /= part
        try:
            directory.mkdir(exist_ok=True)
        except OSError as error:
            log.debug("cgroup %s cannot be made: %s", directory, error.strerror)
    return directory


def _needed_bytes(directory: Path, in_use: str, prefix: str) -> int:
    """Returns the memory in use without cached files, which the kernel drops to meet a lower limit."""
    stat = dict(line.split(maxsplit=1) for line in _read(directory / "memory.stat").splitlines())
    return (_number(directory / in_use) or 0) - sum(int(stat.get(prefix + name, 0)) for name in ("active_file", "inactive_file"))


def _has_swap() -> bool:
    return len(_read(SWAPS).splitlines()) > 1


def _number(path: Path) -> int | None:
    """Returns the number that the file begins with; None for ``max``, -1 and a missing file."""
    first = _read(path).strip().partition(" ")[0]
    return int(first) if first.isdecimal() else None


def _read(path: Path) -> str:
    try:
        return path.read_text()
    except OSError:
        return ""


def _write(path: Path, value: object) -> None:
    try:
        if presence.exists(path):
            path.write_text(str(value))
    except OSError as error:
        log.debug("%s does not accept %s: %s", path, value, error.strerror)
