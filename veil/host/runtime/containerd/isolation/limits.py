"""Sets the limits that Veil does not leave to runc: the weight of all containers, and each one's CPU and open files."""

import resource
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from veil.base import presence
from veil.host.runtime.isolation import CPU_PERIOD_US, cpu_quota_us, cpu_shares
from veil.host.runtime.machine.cgroups import numbers_below, roots, write_first
from veil.host.runtime.sockets import listener

_WEIGHTS = {"cpu.weight": 100, "cpu.shares": 1024}
"""The weight of an ordinary program, by the file that has it in cgroup v2 and v1."""

_SHARES_MAX = 1 << 18

FILES_MAX = 1 << 20
"""A container's process may open as many files as containerd's own, up to this.

A system service may have a limit of a billion, and programs that close every possible descriptor then take minutes.
"""


class SharedWeight:
    """Sets what all containers below ``parent`` weigh together when other programs want a processor too.

    runc does a quarter of a start inside the container's cgroup. That is the node's work, and on a busy machine a small weight
    would make it the slowest part by far. So the containers weigh as much as an ordinary program while one is being started. The
    gain goes mostly to runc, which has a whole core's weight among them (:func:`limit_cpu`). A node that is killed meanwhile
    leaves that weight until it runs again.

    Each change writes one small file of the kernel, so the event loop may call this.
    """

    def __init__(self, parent: str) -> None:
        self._parent = parent.lstrip("/")
        self._percent = 0
        self._starts = 0

    def set(self, percent: int) -> bool:
        """Sets the weight between starts, from 1 to 100 % of an ordinary program's. It is left alone until the first call.

        True if the kernel has that weight afterwards.
        """
        self._percent = percent
        return self._write()

    @contextmanager
    def starting(self) -> Iterator[None]:
        """Raises the weight until this block, and all that overlap it, have ended."""
        self._count(+1)
        try:
            yield
        finally:
            self._count(-1)

    def _count(self, starts: int) -> None:
        before = self._effective_percent
        self._starts += starts
        if self._effective_percent != before:
            self._write()

    @property
    def _effective_percent(self) -> int:
        return 100 if self._starts and self._percent else self._percent

    def _write(self) -> bool:
        for root in roots():
            for file, ordinary in _WEIGHTS.items():
                if presence.exists(path := root / self._parent / file):
                    weight = str(self._effective_percent * ordinary // 100)
                    try:
                        path.write_text(weight)
                        return path.read_text().strip() == weight
                    except OSError:
                        return False
        return False


def set_weight(cgroup: str, cpu_milli: int) -> None:
    """Gives a cgroup the weight of a container with ``cpu_milli``."""
    shares = min(cpu_shares(cpu_milli), _SHARES_MAX)
    write_first(cgroup, {"cpu.weight": _weight(shares), "cpu.shares": shares})


def _weight(shares: int) -> int:
    """Converts a weight of cgroup v1 to v2, as runc does."""
    return 1 + (shares - 2) * 9999 // (_SHARES_MAX - 2)


def weights_below(cgroup: str) -> int:
    """Returns what the cgroups directly below weigh together, in thousandths of a processor. Blocks."""
    shares = sum(numbers_below(cgroup, "cpu.shares").values())
    shares += sum(2 + (weight - 1) * (_SHARES_MAX - 2) // 9999 for weight in numbers_below(cgroup, "cpu.weight").values())
    return -(-shares * 1000 // 1024)


def limit_cpu(cgroup: str, cpu_milli: int, request_milli: int = 0) -> bool:
    """Gives what is in ``cgroup`` (an absolute cgroup path) its weight and, unless ``cpu_milli`` is 0, its quota. Blocks.

    Without a quota, it has the weight of ``request_milli``.

    The driver calls it after runc has made the container and before anything of its image runs. runc prepares a container inside
    the container's own cgroup, so a quota in the specification throttles that work too: at a hundredth of a core it takes
    seconds of wall time for 10 ms of work. So does a small weight, beside busy containers.

    Returns False if it cannot be done from here, as in another mount namespace. ``runc update`` does the same for 30 ms of CPU.
    """
    shares = cpu_shares(cpu_milli or request_milli)
    quota_us = cpu_quota_us(cpu_milli)
    version_2 = {"cpu.weight": _weight(shares), "cpu.max": f"{quota_us} {CPU_PERIOD_US}"}
    version_1 = {"cpu.shares": shares, "cpu.cfs_period_us": CPU_PERIOD_US, "cpu.cfs_quota_us": quota_us}
    for directory in (root / cgroup.lstrip("/") for root in roots()):
        for files in (version_2, version_1):
            weight, *quota = files
            if presence.exists(directory / weight):
                try:
                    for name in (weight, *(quota if cpu_milli else ())):
                        (directory / name).write_text(str(files[name]))
                except OSError:
                    return False
                return True
    return False


def files_limit(socket: Path) -> list[dict[str, Any]]:
    """Returns ``rlimits`` for the containers of the daemon that listens there.

    Only a lower limit can be set everywhere. Blocks.
    """
    if (daemon := listener(socket)) is None:
        return []
    try:
        _, inherited = resource.prlimit(daemon, resource.RLIMIT_NOFILE)
    except OSError:  # it has ended, or is another user's
        return []
    return limit_of(inherited)


def limit_of(inherited: int) -> list[dict[str, Any]]:
    """Returns the ``rlimits`` for a process that would inherit this hard limit of open files, -1 for none. Pure.

    The soft limit is always set: containerd 2 hands on the one that it was started with, which is 1,024 under its systemd unit.
    """
    files = inherited if 0 <= inherited <= FILES_MAX else FILES_MAX
    return [{"type": "RLIMIT_NOFILE", "hard": files, "soft": files}]
