"""Finds out whether this machine runs out of disk, memory or process ids: then the node says so, and offers no room.

Running Instances continue, except those that hold more of the resource than they asked for
(:mod:`veil.host.agent.machine.evictions`). As with the kubelet, a pressure is held for five minutes after it was last seen, so
that a node near a limit does not open and close all the time.
"""

import logging
from collections.abc import Callable
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

import psutil

from veil.base.types import Clock
from veil.errors import VeilError
from veil.host.runtime.ports import DiskSpace, Runtime

log = logging.getLogger(__name__)

PERIOD_S = 10.0
HOLD_S = 300.0

DISK_FREE_MIN_PERCENT = 10
DISK_FREE_MIN_BYTES = 5 << 30
"""A disk is short only below both figures: a tenth of a large disk is plenty."""

MEMORY_FREE_MIN_BYTES = 100 << 20
PIDS_USED_MAX_PERCENT = 90


class Pressure(StrEnum):
    """What a machine can run out of; the values are Kubernetes' words."""

    DISK = "DiskPressure"
    MEMORY = "MemoryPressure"
    PIDS = "PidPressure"


@dataclass(frozen=True, slots=True, kw_only=True)
class Headroom:
    """What the machine has left; ``disk`` is that of images and containers."""

    disk: DiskSpace
    memory_free_bytes: int
    pids: int
    pids_max: int


def pressures(headroom: Headroom) -> frozenset[Pressure]:
    """Returns what is running out. Pure."""
    active = set()
    if is_short(headroom.disk):
        active.add(Pressure.DISK)
    if headroom.memory_free_bytes < MEMORY_FREE_MIN_BYTES:
        active.add(Pressure.MEMORY)
    if headroom.pids * 100 > headroom.pids_max * PIDS_USED_MAX_PERCENT:
        active.add(Pressure.PIDS)
    return frozenset(active)


def is_short(disk: DiskSpace) -> bool:
    """True if a disk runs out. Pure."""
    free_bytes = disk.total_bytes - disk.used_bytes
    return free_bytes < DISK_FREE_MIN_BYTES and free_bytes * 100 < disk.total_bytes * DISK_FREE_MIN_PERCENT


class Pressures:
    """Watches the machine: :meth:`sync` looks, level-triggered, and :attr:`active` is what was found in the last HOLD_S."""

    def __init__(self, runtime: Runtime, clock: Clock, machine: Callable[[DiskSpace], Headroom] | None = None) -> None:
        self._runtime = runtime
        self._clock = clock
        self._machine = machine or read_machine
        self._seen_s: dict[Pressure, float] = {}

    async def sync(self) -> None:
        """Looks at the machine; a runtime that does not answer changes nothing."""
        try:
            disk = await self._runtime.disk()
        except VeilError as error:
            log.debug("the runtime's disk cannot be measured: %s", error.reason)
            return
        for pressure in pressures(self._machine(disk)):
            if pressure not in self.active:
                log.warning("%s: nothing new is placed here", pressure)
            self._seen_s[pressure] = self._clock.monotonic_s()

    @property
    def active(self) -> frozenset[Pressure]:
        now_s = self._clock.monotonic_s()
        return frozenset(pressure for pressure, seen_s in self._seen_s.items() if now_s - seen_s < HOLD_S)


def read_machine(disk: DiskSpace) -> Headroom:
    """Returns what the kernel says now (proc(5): the fourth figure of loadavg counts threads, as the limits do)."""
    threads = int(Path("/proc/loadavg").read_text().split()[3].partition("/")[2])
    limits = [int(Path("/proc/sys/kernel", name).read_text()) for name in ("pid_max", "threads-max")]
    return Headroom(disk=disk, memory_free_bytes=psutil.virtual_memory().available, pids=threads, pids_max=min(limits))
