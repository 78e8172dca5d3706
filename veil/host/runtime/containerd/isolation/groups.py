"""Keeps guests' containers in one cgroup and the owner's in another, so that neither can take what is the other's.

With a share, the guests' group is limited to it and the owner's to the rest. Their parent has room for both, so the share is the
only limit that a guest meets or reads. Without a share, only the parent has limits; the groups exist so that a share applies to
what runs already. Containers that 0.8.0 made lie directly in the parent.
"""

import os
import threading
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace

from veil.host.runtime.containerd.isolation.limits import SharedWeight, set_weight, weights_below
from veil.host.runtime.containerd.isolation.proc_files import memory_limit
from veil.host.runtime.machine.cgroups import (
    UNLIMITED,
    CgroupLimits,
    limits_below,
    missing_limits,
    roots,
    set_cpu_quota,
    set_limits,
)
from veil.host.runtime.ports import ContainerSpec

LEAST = CgroupLimits(memory_bytes=64 << 20, pids=64, cpu_milli=100)
"""A group has this much where a share leaves it nothing: 0 would mean no limit."""

BESIDE = CgroupLimits(memory_bytes=640 << 20, pids=1024)
"""The parent has this much for the processes beside the groups, which carry connections and answer system calls."""

STARTING_MILLI = 1000
"""A group weighs at least this much while runc works in it."""


class ContainerGroups:
    """Names and limits the cgroups below ``parent``. Unless they are kept ``apart``, containers lie directly in it."""

    def __init__(self, parent: str, *, apart: bool) -> None:
        self.parent = parent
        self.weight = SharedWeight(parent)
        """The CPU weight of all containers together; the node sets it."""
        if apart:
            self.guests = f"{parent}/guests"
            self._own = f"{parent}/own"
        else:
            self.guests = parent
            self._own = parent
        self._sizes: dict[str, CgroupLimits] = {}
        """What each group should have; empty without a share."""
        self._cpu: dict[str, tuple[int, int]] = {}
        """Each group's quota and weight between starts, in thousandths of a processor."""
        self._starts: Counter[str] = Counter()
        self._lock = threading.Lock()
        self._limiting = threading.Lock()

    @property
    def has_share(self) -> bool:
        return bool(self._sizes)

    def group_of(self, spec: ContainerSpec) -> str:
        return self.guests if spec.guest else self._own

    def find(self, id: str) -> str:
        """Returns the cgroup of a container that has a task. It touches no disk."""
        for root in roots():
            for group in (self.guests, self._own, self.parent):
                if os.path.isdir(f"{root}/{group}/{id}"):
                    return f"{group}/{id}"
        return f"{self.parent}/{id}"

    def memory_limits(self) -> dict[str, int]:
        """Returns the memory that a container without a limit has in each group. Blocks."""
        return {group: memory_limit(roots(), group) for group in (self.guests, self._own)}

    def cpu_milli_of(self, group: str) -> int:
        """Returns a group's part of the processors; 0 for all."""
        return self._sizes.get(group, UNLIMITED).cpu_milli

    def room_of(self, spec: ContainerSpec) -> CgroupLimits:
        """Returns the size of a container's group."""
        return self._sizes.get(self.group_of(spec), UNLIMITED)

    @contextmanager
    def starting(self, cgroup: str) -> Iterator[None]:
        """Lifts the quota of a container's group for this block, and raises its weight, for the reason of SharedWeight."""
        group = os.path.dirname(cgroup)
        self._write_cpu(group, +1)
        try:
            with self.weight.starting():
                yield
        finally:
            self._write_cpu(group, -1)

    def limit(
        self, whole: CgroupLimits, share: CgroupLimits | None, requests: Mapping[str, int], *, notice: bool = False
    ) -> list[str]:
        """Divides ``whole``, and returns the names of the limits that the kernel does not enforce afterwards. Blocks.

        A group keeps its old memory limit while more than its new size is reserved for its containers. The guests' group also
        keeps it with ``notice``, that is, while a guest has been given notice. Its quota stays at that of its largest container,
        because cgroup v1 accepts no less. ``requests`` has the memory of containers without a limit, by id.
        """
        with self._limiting:
            self._sizes = {} if share is None else {self.guests: _or_least(share), self._own: _rest(whole, share)}
            groups = {self.guests, self._own} - {self.parent}
            limits = {group: self._plan(group, requests, notice=notice and group == self.guests) for group in groups}
            if share is not None:
                parts = [*limits.values(), BESIDE]
                whole = replace(
                    whole, memory_bytes=sum(part.memory_bytes for part in parts), pids=sum(part.pids for part in parts)
                )
                whole = replace(whole, cpu_milli=whole.cpu_milli and max(part.cpu_milli for part in (whole, *parts)))
            set_limits(self.parent, whole)
            missing = missing_limits(self.parent, whole)
            for group, wanted in limits.items():
                set_limits(group, wanted)
                self._write_cpu(group)
                with self._lock:
                    missing += missing_limits(group, replace(wanted, cpu_milli=0) if self._starts[group] else wanted)
            return list(dict.fromkeys(missing))

    def _plan(self, group: str, requests: Mapping[str, int], *, notice: bool) -> CgroupLimits:
        """Returns the limits that a group can have now, and notes its quota and weight."""
        size = self._sizes.get(group, UNLIMITED)
        containers = limits_below(group, requests)
        quota_milli = size.cpu_milli and max(limits.cpu_milli for limits in (size, *containers))
        self._cpu[group] = quota_milli, size.cpu_milli or weights_below(group)
        if size.memory_bytes and (notice or sum(container.memory_bytes for container in containers) > size.memory_bytes):
            size = replace(size, memory_bytes=max(size.memory_bytes, memory_limit(roots(), group)))
        return replace(size, cpu_milli=quota_milli)

    def _write_cpu(self, group: str, starts: int = 0) -> None:
        """Adds ``starts`` to the group's count of starts, and writes its quota and weight.

        These are two small files of the kernel, so the event loop may call it.
        """
        with self._lock:
            self._starts[group] += starts
            if group in self._cpu:
                quota_milli, weight_milli = self._cpu[group]
                is_starting = self._starts[group] > 0
                if quota_milli:
                    set_cpu_quota(group, 0 if is_starting else quota_milli)
                # without a share, the next `limit` counts the new container
                is_raised = is_starting or (starts and not self.has_share)
                set_weight(group, max(weight_milli, STARTING_MILLI) if is_raised else weight_milli)


def _rest(whole: CgroupLimits, share: CgroupLimits) -> CgroupLimits:
    cpu_milli = whole.cpu_milli or 1000 * len(os.sched_getaffinity(0))
    return CgroupLimits(
        memory_bytes=max(LEAST.memory_bytes, whole.memory_bytes - share.memory_bytes),
        pids=max(LEAST.pids, whole.pids - share.pids - BESIDE.pids),
        cpu_milli=max(LEAST.cpu_milli, cpu_milli - share.cpu_milli),
    )


def _or_least(share: CgroupLimits) -> CgroupLimits:
    return replace(share, memory_bytes=share.memory_bytes or LEAST.memory_bytes, cpu_milli=share.cpu_milli or LEAST.cpu_milli)
