"""Sets the limits that runc is not left to choose: for all containers together, for one's CPU, and for its open files."""

import functools
import logging
import resource
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from veil.runtime.isolation import CPU_PERIOD_US, cpu_quota_us, cpu_shares
from veil.runtime.machine.leftovers import cgroup_roots
from veil.runtime.sockets import listener

log = logging.getLogger(__name__)

_FILES = {
    "memory": ("memory.max", "memory.limit_in_bytes"),
    "pids": ("pids.max",),
    "cpu": ("cpu.max", "cpu.cfs_quota_us"),
}
"""Each limit is in one of these files, of cgroup v2 and v1."""

_WEIGHTS = {"cpu.weight": 100, "cpu.shares": 1024}
"""The weight of an ordinary program, by the file that has it in cgroup v2 and v1."""

_NO_QUOTA = {"cpu.max": "max", "cpu.cfs_quota_us": "-1"}

_IN_USE = {"memory.max": "memory.current", "memory.limit_in_bytes": "memory.usage_in_bytes"}

roots = functools.cache(cgroup_roots)
"""The cgroup hierarchies are looked for once: they stay where they are, and the search costs more with each container."""

FILES_MAX = 1 << 20
"""A container's process may open as many files as containerd's own, up to this. Services of today may have a billion, and
programs that close all that could be open take minutes for it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SharedLimits:
    """What all containers of one node may use together: a limit on the cgroup that they are below.

    A container that asks for nothing has no limit of its own, and a hundred small ones can fill the machine's process ids. This
    limit leaves the machine to its owner. Node and containerd are not below that cgroup.

    ``cpu_milli`` of 0: all that others leave.
    """

    memory_bytes: int
    pids: int
    cpu_milli: int = 0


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

    def set(self, percent: int) -> None:
        """Sets the weight between starts, from 1 to 100 % of an ordinary program's. It is left alone until the first call."""
        self._percent = percent
        if not self._write():
            log.warning("this machine cannot set the weight of all containers together")

    @contextmanager
    def starting(self) -> Iterator[None]:
        """Raises the weight until this block, and all that overlap it, have ended."""
        self._count(+1)
        try:
            yield
        finally:
            self._count(-1)

    def _count(self, starts: int) -> None:
        before = self._wanted
        self._starts += starts
        if self._wanted != before:
            self._write()

    @property
    def _wanted(self) -> int:
        return 100 if self._starts and self._percent else self._percent

    def _write(self) -> bool:
        for root in roots():
            for file, ordinary in _WEIGHTS.items():
                if (path := root / self._parent / file).exists():
                    try:
                        path.write_text(str(self._wanted * ordinary // 100))
                    except OSError:
                        return False
                    return True
        return False


def limit_together(parent: str, shared: SharedLimits) -> None:
    """Set the limits on ``parent`` (an absolute cgroup path), which is made if need be. Blocks.

    What cannot be set is said in the log. A limit below what is in use is not set: it would end containers that run.
    """
    quota_us = cpu_quota_us(shared.cpu_milli) if shared.cpu_milli else 0
    limits = {"memory": shared.memory_bytes, "pids": shared.pids, "cpu": quota_us}
    for kind, limit in limits.items():
        try:
            if not any(_set(root, root / parent.lstrip("/"), kind, limit) for root in roots()):
                log.warning("this machine cannot limit the %s of all containers together", kind)
        except OSError as error:
            log.warning("the %s of all containers together cannot be limited: %s: %s", kind, error.filename, error.strerror)


def _set(root: Path, directory: Path, kind: str, limit: int) -> bool:
    """False where this hierarchy has no such limit."""
    controllers = root / "cgroup.controllers"
    if controllers.exists() and kind in controllers.read_text().split():
        (root / "cgroup.subtree_control").write_text(f"+{kind}")
    directory.mkdir(exist_ok=True)
    file = next((file for file in _FILES[kind] if (directory / file).exists()), "")
    if file in _IN_USE and int((directory / _IN_USE[file]).read_text()) > limit:
        log.warning("containers use more memory than this node offers: their combined limit stays unchanged")
    elif file:
        (directory / file).write_text(_text(file, limit))
    return bool(file)


def _text(file: str, limit: int) -> str:
    return str(limit) if limit else _NO_QUOTA[file]


def limit_cpu(cgroup: str, cpu_milli: int) -> bool:
    """Give what is in ``cgroup`` (an absolute cgroup path) its weight and, unless ``cpu_milli`` is 0, its quota. Blocks.

    The driver calls it after runc has made the container and before anything of its image runs. runc prepares a container inside
    the container's own cgroup, so a quota in the specification throttles that work too: at a hundredth of a core it takes
    seconds of wall time for 10 ms of work. So does a small weight, beside busy containers.

    False when it cannot be done from here: another mount namespace, for one. ``runc update`` does the same for 30 ms of CPU.
    """
    shares, quota_us = cpu_shares(cpu_milli), cpu_quota_us(cpu_milli)
    version_2 = {"cpu.weight": 1 + (shares - 2) * 9999 // 262142, "cpu.max": f"{quota_us} {CPU_PERIOD_US}"}
    version_1 = {"cpu.shares": shares, "cpu.cfs_period_us": CPU_PERIOD_US, "cpu.cfs_quota_us": quota_us}
    for directory in (root / cgroup.lstrip("/") for root in roots()):
        for files in (version_2, version_1):
            weight, *quota = files
            if (directory / weight).exists():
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
