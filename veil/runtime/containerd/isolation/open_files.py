"""How many files a container's process may have open: as many as containerd's own, but for a daemon without a limit.

Services of today may have a billion, and programs that close all that could be open take minutes for it.
"""

import resource
from pathlib import Path
from typing import Any

from veil.runtime.sockets import listener

FILES_MAX = 1 << 20


def files_limit(socket: Path) -> list[dict[str, Any]]:
    """``rlimits`` for the containers of the daemon that listens there. Only a lower limit can be set everywhere. Blocks."""
    if (daemon := listener(socket)) is None:
        return []
    try:
        _, inherited = resource.prlimit(daemon, resource.RLIMIT_NOFILE)
    except OSError:  # it has ended, or is another user's
        return []
    return limit_of(inherited)


def limit_of(inherited: int) -> list[dict[str, Any]]:
    """For a process that would have this limit otherwise, -1 for none. Pure."""
    return [] if 0 <= inherited <= FILES_MAX else [{"type": "RLIMIT_NOFILE", "hard": FILES_MAX, "soft": FILES_MAX}]
