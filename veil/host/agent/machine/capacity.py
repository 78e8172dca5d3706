"""Measures what this machine has, and what of it is free. The figures never leave the process that measured them."""

import os
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

import psutil

from veil.base import presence
from veil.base.types import NOTHING, Clock, Figures
from veil.host.agent.machine.promises import PromisedCapacity

SYSTEM_RESERVE = Figures(cpu_milli=100, memory_bytes=256 << 20, disk_bytes=1 << 30, gpu_count=0)
"""What the machine keeps for itself. The memory of the node's own processes comes on top, as it is measured."""

INSTANCE_BYTES = 3 << 20
"""The runtime takes this much memory for each Instance, besides what is promised to it: containerd's shim has 2.5 MB."""

SIZE_KEPT_S = 5.0

_CGROUP_MEMORY = (Path("/sys/fs/cgroup/memory.max"), Path("/sys/fs/cgroup/memory/memory.limit_in_bytes"))


@dataclass(frozen=True, slots=True, kw_only=True)
class CapacityLimits:
    """How much of its machine a node may promise."""

    share: float = 1.0
    """The node's part of the machine, where several nodes are on one."""
    most: Figures = NOTHING
    """The most that the node has, whatever its share. A figure of 0 sets no limit."""
    reserve: Figures = SYSTEM_RESERVE
    instances_max: int = 0
    """How many promises there may be at a time, including those whose Instance is still ending; 0 for any number."""


WHOLE_MACHINE = CapacityLimits()


class MeasuredCapacity(PromisedCapacity):
    """Keeps this node's capacity, within ``limits``, and what is promised to whom.

    ``path`` lies on the disk that containers use. ``measure`` returns what the machine has now. The node offers nothing while
    ``closed`` returns True. ``disk_taken`` returns the bytes of the whole disk that are in use and not promised.
    """

    def __init__(
        self,
        clock: Clock,
        path: Path,
        *,
        limits: CapacityLimits = WHOLE_MACHINE,
        measure: Callable[[Path], Figures] | None = None,
        closed: Callable[[], bool] = lambda: False,
        disk_taken: Callable[[], int] = lambda: 0,
    ) -> None:
        if not 0 < limits.share <= 1:
            raise ValueError("share must be above 0 and at most 1")
        super().__init__(clock, closed=closed, instances_max=limits.instances_max)
        self._path = path
        self._share = limits.share
        self._most = limits.most
        self._reserve = limits.reserve
        self._measure = measure or measure_machine
        self._disk_taken = disk_taken
        self._own_bytes = 0
        self._each_bytes = 0

    def keep_memory(self, own_bytes: int, each_bytes: int) -> None:
        """Sets aside what the node itself uses, and what each Instance costs it besides what is promised."""
        self._own_bytes = own_bytes
        self._each_bytes = each_bytes

    def total(self) -> Figures:
        """Returns this node's part of the machine."""
        return part_of(self._measure(self._path), self._share, self._most)

    def free(self) -> Figures:
        """Returns what a new Instance may have: total − reserve − promised − other use, at least 0; nothing while closed."""
        self._expire()
        if self.closed:
            return NOTHING
        whole = self._measure(self._path)
        own = replace(NOTHING, memory_bytes=self._own_bytes + self._each_bytes * (len(self._promises) + 1))
        taken = [self._reserve, own, *(promise.figures for promise in self._promises.values())]
        others = replace(NOTHING, disk_bytes=int(self._disk_taken() * self._share))

        def left(name: str) -> int:
            """Returns what is left of one figure. Others' disk use is taken from the node's share before ``most`` applies."""
            available = getattr(part_of(whole, self._share), name) - getattr(others, name)
            capped = min(available, getattr(self._most, name) or available)
            return max(0, int(capped - sum(getattr(figures, name) for figures in taken)))

        return _map(left)


def part_of(machine: Figures, share: float, most: Figures = NOTHING) -> Figures:
    """Returns ``share`` of the machine, and no more than ``most``, in which a figure of 0 sets no limit. Pure."""
    return _map(lambda name: min(int(getattr(machine, name) * share), getattr(most, name) or getattr(machine, name)))


def measure_machine(path: Path, *, gpu_count: int = 0) -> Figures:
    """Returns what this process may use of the machine: affinity and memory cgroup count, not only the hardware."""
    return Figures(
        cpu_milli=len(os.sched_getaffinity(0)) * 1000,
        memory_bytes=min([psutil.virtual_memory().total, *_cgroup_limits()]),
        disk_bytes=psutil.disk_usage(str(path)).total,
        gpu_count=gpu_count,
    )


class MachineSize:
    """Measures the machine at most once in SIZE_KEPT_S. Each offer and each reservation asks for its size several times."""

    def __init__(self, path: Path, clock: Clock) -> None:
        self._path = path
        self._clock = clock
        self._size = NOTHING
        self._until_s = float("-inf")

    def size(self) -> Figures:
        if (now_s := self._clock.monotonic_s()) >= self._until_s:
            self._size = measure_machine(self._path)
            self._until_s = now_s + SIZE_KEPT_S
        return self._size


def disk_in_use_bytes(path: Path) -> int:
    """Returns how much of the disk this process cannot use: taken, or kept back by the file system."""
    usage = psutil.disk_usage(str(path))
    return usage.total - usage.free


def _cgroup_limits() -> list[int]:
    texts = [path.read_text().strip() for path in _CGROUP_MEMORY if presence.is_file(path)]
    return [int(text) for text in texts if text.isdecimal()]


def _map(value: Callable[[str], int]) -> Figures:
    return Figures(
        cpu_milli=value("cpu_milli"),
        memory_bytes=value("memory_bytes"),
        disk_bytes=value("disk_bytes"),
        gpu_count=value("gpu_count"),
    )
