"""Measures what this machine has, and keeps what of it is promised. The figures never leave the process that measured them.

Promises are exact and are made by one process, so two rounds can never be promised the same room. A promise made for an offer
ends by itself; one whose leaf is appended stays until its Instance is gone.
"""

import os
from collections.abc import Callable, Hashable
from dataclasses import dataclass, fields, replace
from pathlib import Path

import psutil

from veil.types import Clock, Figures

SYSTEM_RESERVE = Figures(cpu_milli=100, memory_bytes=256 << 20, disk_bytes=1 << 30, gpu_count=0)
"""What the machine keeps for itself. The memory of the node's own processes comes on top, as it is measured."""

INSTANCE_BYTES = 3 << 20
"""The runtime takes this much memory for each Instance, besides what is promised to it: containerd's shim has 2.5 MB."""

NOTHING = Figures(cpu_milli=0, memory_bytes=0, disk_bytes=0, gpu_count=0)

EXPIRED_MAX = 1000
"""How many expired promises are remembered, in case one is confirmed late."""

_CGROUP_MEMORY = (Path("/sys/fs/cgroup/memory.max"), Path("/sys/fs/cgroup/memory/memory.limit_in_bytes"))


@dataclass(slots=True)
class _Promise:
    figures: Figures
    expires_s: float | None
    """Monotonic; None = confirmed."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CapacityLimits:
    """How much of its machine a node may promise."""

    share: float = 1.0
    """The node's part of the machine, where several nodes are on one."""
    most: Figures = NOTHING
    """What the node has at the most, whatever its share; a figure of 0 says nothing."""
    reserve: Figures = SYSTEM_RESERVE
    instances_max: int = 0
    """How many promises there may be at a time, with those whose Instance still ends; 0 for any number."""


WHOLE_MACHINE = CapacityLimits()


class MeasuredCapacity:
    """Keeps this node's capacity, within ``limits``, and what is promised to whom.

    ``path`` lies on the disk that containers use. ``measure`` gives what the machine has now. ``closed``: offer nothing.
    ``disk_taken``: the bytes of the whole disk that are in use and not promised.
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
        self._clock = clock
        self._path = path
        self._share = limits.share
        self._most = limits.most
        self._reserve = limits.reserve
        self._measure = measure or measure_machine
        self._closed = closed
        self._disk_taken = disk_taken
        self._own_bytes = self._each_bytes = 0
        self._promises: dict[Hashable, _Promise] = {}
        self._expired: dict[Hashable, _Promise] = {}
        self.off_duty = False
        """True while the node is closed because its operator's hours are over."""
        self._instances_max = limits.instances_max

    @property
    def closed(self) -> bool:
        """True if the node accepts nothing new, also no Instance that asks for nothing."""
        return self.off_duty or self._closed()

    @property
    def full(self) -> bool:
        """True if there are as many promises as there may be."""
        self._expire()
        return 0 < self._instances_max <= len(self._promises)

    @property
    def promised_cpu_milli(self) -> int:
        """How much CPU is promised to all Instances together."""
        return sum(promise.figures.cpu_milli for promise in self._promises.values())

    def keep_memory(self, own_bytes: int, each_bytes: int) -> None:
        """Sets aside what the node itself uses, and what each Instance costs it besides what is promised."""
        self._own_bytes, self._each_bytes = own_bytes, each_bytes

    def total(self) -> Figures:
        """Returns this node's part of the machine."""
        return part_of(self._measure(self._path), self._share, self._most)

    def free(self) -> Figures:
        """Returns what one more may have: total − reserve − promised − other use, at least 0; nothing while closed."""
        self._expire()
        if self.closed:
            return NOTHING
        whole = self._measure(self._path)
        own = replace(NOTHING, memory_bytes=self._own_bytes + self._each_bytes * (len(self._promises) + 1))
        taken = [self._reserve, own, *(promise.figures for promise in self._promises.values())]
        others = replace(NOTHING, disk_bytes=int(self._disk_taken() * self._share))

        def left(name: str) -> int:
            """What others have on the disk is not of this node's part, but of what there is for it."""
            there = getattr(part_of(whole, self._share), name) - getattr(others, name)
            given = min(there, getattr(self._most, name) or there)
            return max(0, int(given - sum(getattr(figures, name) for figures in taken)))

        return _map(left)

    def reserve(self, key: Hashable, figures: Figures, ttl_s: float) -> bool:
        """Promise ``figures`` to ``key`` for ``ttl_s``. False when they are not free, or while closed or full.

        Repeating it for a key replaces its promise; a confirmed one stays confirmed.
        """
        if self.closed:
            return False
        self._expire()
        self._expired.pop(key, None)
        before = self._promises.pop(key, None)
        free = self.free()
        if self.full or any(getattr(figures, field.name) > getattr(free, field.name) for field in fields(Figures)):
            if before is not None:
                self._promises[key] = before
            return False
        confirmed = before is not None and before.expires_s is None
        self._promises[key] = _Promise(figures, None if confirmed else self._clock.monotonic_s() + ttl_s)
        return True

    def confirm(self, key: Hashable) -> None:
        """Keep the promise until it is released, also one that has expired: what is bound here counts, whether it fits or not."""
        if (promise := self._promises.get(key) or self._expired.pop(key, None)) is not None:
            promise.expires_s = None
            self._promises[key] = promise

    def restore(self, key: Hashable, figures: Figures) -> None:
        """Renews a promise of before the node's restart until it is released, whether it fits or not."""
        self._promises[key] = _Promise(figures, None)

    def release(self, key: Hashable) -> None:
        """Frees the room that was promised to ``key``. Unknown keys are fine."""
        self._promises.pop(key, None)
        self._expired.pop(key, None)

    def _expire(self) -> None:
        now_s = self._clock.monotonic_s()
        for key, promise in list(self._promises.items()):
            if promise.expires_s is not None and promise.expires_s <= now_s:
                self._expired[key] = self._promises.pop(key)
        while len(self._expired) > EXPIRED_MAX:
            del self._expired[next(iter(self._expired))]


def part_of(machine: Figures, share: float, most: Figures = NOTHING) -> Figures:
    """Returns ``share`` of the machine, and no more than ``most``, of which a figure of 0 says nothing. Pure."""
    return _map(lambda name: min(int(getattr(machine, name) * share), getattr(most, name) or getattr(machine, name)))


def measure_machine(path: Path, *, gpu_count: int = 0) -> Figures:
    """Returns what this process may use of the machine: affinity and memory cgroup count, not only the hardware."""
    return Figures(
        cpu_milli=len(os.sched_getaffinity(0)) * 1000,
        memory_bytes=min([psutil.virtual_memory().total, *_cgroup_limits()]),
        disk_bytes=psutil.disk_usage(str(path)).total,
        gpu_count=gpu_count,
    )


def disk_in_use_bytes(path: Path) -> int:
    """Returns how much of the disk this process cannot use: taken, or kept back by the file system."""
    usage = psutil.disk_usage(str(path))
    return usage.total - usage.free


def _cgroup_limits() -> list[int]:
    texts = [path.read_text().strip() for path in _CGROUP_MEMORY if path.is_file()]
    return [int(text) for text in texts if text.isdecimal()]


def _map(value: Callable[[str], int]) -> Figures:
    return Figures(
        cpu_milli=value("cpu_milli"),
        memory_bytes=value("memory_bytes"),
        disk_bytes=value("disk_bytes"),
        gpu_count=value("gpu_count"),
    )
