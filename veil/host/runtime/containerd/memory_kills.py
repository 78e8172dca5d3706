"""Reads from a container's cgroup whether it ran out of memory.

containerd only sends an event, which can follow that of the exit and is lost while no node listens. The cgroup stays until the
task is deleted.
"""

import re
from contextlib import suppress
from pathlib import Path

CGROUPS = Path("/sys/fs/cgroup")


def has_memory_kills(cgroup: str, root: Path = CGROUPS) -> bool:
    """True if the kernel has killed a process of the cgroup for lack of memory, under cgroup v2 or v1. It touches no disk."""
    below = cgroup.lstrip("/")
    for counters in (root / below / "memory.events", root / "memory" / below / "memory.oom_control"):
        with suppress(OSError):
            return re.search(r"^oom_kill [1-9]", counters.read_text(), re.MULTILINE) is not None
    return False
