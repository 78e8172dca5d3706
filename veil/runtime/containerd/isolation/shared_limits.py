"""What all containers of a node may use together: a limit on the cgroup that they are below.

A container that asks for nothing has no limit of its own, and a hundred small ones can fill the machine's process ids. The limit
leaves the machine to its owner. Node and containerd are not below that cgroup.
"""

import logging
from dataclasses import dataclass
from pathlib import Path

from veil.runtime.isolation import cpu_quota_us
from veil.runtime.machine.leftovers import cgroup_roots

log = logging.getLogger(__name__)

_FILES = {
    "memory": ("memory.max", "memory.limit_in_bytes"),
    "pids": ("pids.max",),
    "cpu": ("cpu.max", "cpu.cfs_quota_us"),
    "weight": ("cpu.weight", "cpu.shares"),
}
"""Of cgroup v2 and v1."""

_SHARES = 1024
"""What cgroup v1 gives everything that is told no weight. v2 gives it 100."""

_NO_QUOTA = {"cpu.max": "max", "cpu.cfs_quota_us": "-1"}

_IN_USE = {"memory.max": "memory.current", "memory.limit_in_bytes": "memory.usage_in_bytes"}


@dataclass(frozen=True, slots=True, kw_only=True)
class SharedLimits:
    """Of all containers of one node. ``cpu_milli`` of 0: all that others leave.

    ``weight_percent``: of what another program of the machine weighs when both want a processor; 0 leaves it as it is.
    """

    memory_bytes: int
    pids: int
    cpu_milli: int = 0
    weight_percent: int = 0


def limit_together(parent: str, together: SharedLimits) -> None:
    """Set the limits on ``parent`` (an absolute cgroup path), which is made if need be. Blocks.

    What cannot be set is said in the log. A limit below what is in use is not set: it would end containers that run.
    """
    quota_us = cpu_quota_us(together.cpu_milli) if together.cpu_milli else 0
    limits = {"memory": together.memory_bytes, "pids": together.pids, "cpu": quota_us}
    if together.weight_percent:
        limits["weight"] = together.weight_percent
    for kind, limit in limits.items():
        try:
            if not any(_set(root, root / parent.lstrip("/"), kind, limit) for root in cgroup_roots()):
                log.warning("this machine has no limit of %s for all containers together", kind)
        except OSError as error:
            log.warning("no limit of %s for all containers together: %s: %s", kind, error.filename, error.strerror)


def _set(root: Path, directory: Path, kind: str, limit: int) -> bool:
    """False where this hierarchy has no such limit."""
    controllers = root / "cgroup.controllers"
    if controllers.exists() and kind in controllers.read_text().split():
        (root / "cgroup.subtree_control").write_text(f"+{kind}")
    directory.mkdir(exist_ok=True)
    file = next((file for file in _FILES[kind] if (directory / file).exists()), "")
    if file in _IN_USE and int((directory / _IN_USE[file]).read_text()) > limit:
        log.warning("containers use more memory than this node gives: their limit together stays as it was")
    elif file:
        (directory / file).write_text(_text(file, limit))
    return bool(file)


def _text(file: str, limit: int) -> str:
    if file == "cpu.shares":
        return str(limit * _SHARES // 100)
    return str(limit) if limit else _NO_QUOTA[file]
