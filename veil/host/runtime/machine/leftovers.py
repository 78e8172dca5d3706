"""Finds and removes what a containerd has on the machine outside its own directory: processes, mounts, cgroups.

All of it is read from the kernel, not from containerd, which may be dead. cgroup v1, v2 and both at once look the same here: a
list of hierarchies, each of which may have a directory of the same name.
"""

import logging
import os
import shutil
import signal
from collections.abc import Sequence
from pathlib import Path

from veil.host.runtime.machine.detached import ProcessId, holder_of
from veil.host.runtime.machine.mounts import mount, mounts, unmount

log = logging.getLogger(__name__)

KILL_DEADLINE_S = 10.0


def kill_all(processes: Sequence[ProcessId]) -> None:
    """Kills processes and waits until all their threads have ended. Their parents have to reap them."""
    for process in processes:
        process.send(signal.SIGKILL)
    for process in processes:
        if not process.wait_gone_sync(KILL_DEADLINE_S):
            log.warning("process %d cannot be killed", process.pid)


def cgroup_roots() -> list[Path]:
    """Returns where the hierarchies of cgroup v1 and v2 are mounted."""
    return [point for point, kind in mounts() if kind in ("cgroup", "cgroup2")]


def cgroup_members(parent: str) -> list[ProcessId]:
    """Returns all processes in the cgroup and below, in any hierarchy."""
    pids = {pid for path in _cgroups(parent) for pid in _pids_in(path)}
    return [process for process in map(holder_of, pids) if process is not None]


def remove_cgroups(parent: str) -> None:
    for path in _cgroups(parent):
        try:
            path.rmdir()
        except FileNotFoundError:  # runc removes them too
            continue
        except OSError as error:
            log.warning("cgroup %s stays: %s", path, error.strerror)


def overlay_works(probe: Path) -> bool:
    """True if an overlay can be mounted at ``probe``: the kernel refuses an overlay on an overlay, for one."""
    parts = {name: probe / name for name in ("lower", "upper", "work", "merged")}
    for path in parts.values():
        path.mkdir(parents=True, exist_ok=True)
    options = f"lowerdir={parts['lower']},upperdir={parts['upper']},workdir={parts['work']}"
    try:
        mount(parts["merged"], "overlay", options)
        unmount(parts["merged"])
        return True
    except OSError as error:
        log.info("no overlay mounts here: %s", error.strerror)
        return False
    finally:
        shutil.rmtree(probe)


def _cgroups(parent: str) -> list[Path]:
    """Returns all cgroups at and below ``parent`` in every hierarchy, the lowest first. Some may disappear meanwhile."""
    tops = [root / parent.lstrip("/") for root in cgroup_roots()]
    return [Path(path) for top in tops for path, _, _ in os.walk(top, topdown=False)]


def _pids_in(cgroup: Path) -> list[int]:
    """Returns the pids in a cgroup; none when it is gone."""
    try:
        return [int(pid) for pid in (cgroup / "cgroup.procs").read_text().split()]
    except OSError:
        return []
