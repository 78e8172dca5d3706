"""Makes user namespaces, whose root has no rights outside. Source: user_namespaces(7), ioctl_ns(2)."""

import fcntl
import functools
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from veil.processes import subprocesses

IDS = 1 << 20
"""How many users and groups there are inside, from 0 on. Files that an image gives to a higher one have no owner there."""

FIRST = 1 << 30
"""Id 0 inside is this id outside, on every machine: above what useradd gives people for their own containers (SUB_UID_MAX), in
the part that systemd leaves to containers.
"""

_NS_GET_USERNS = 0xB701


@contextmanager
def process_inside(*more: str) -> Iterator[int]:
    """Yields the pid of a process in a new user namespace, and in new namespaces of the kinds that ``unshare`` calls ``more``.

    Raises OSError.
    """
    with waiting_process("unshare", "--user", *more) as pid:
        for kind in ("uid_map", "gid_map"):
            Path(f"/proc/{pid}/{kind}").write_text(f"0 {FIRST} {IDS}")
        yield pid


@contextmanager
def waiting_process(*wrapper: str) -> Iterator[int]:
    """Yields the pid of a process that the command ``wrapper`` has put into namespaces. Raises OSError."""
    command = [*wrapper, "cat"]
    pipe = subprocess.PIPE
    with subprocesses.start_blocking(command, stdin=pipe, stdout=pipe, stderr=pipe) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        assert process.stderr is not None
        process.stdin.write(b"\n")
        process.stdin.flush()
        if not process.stdout.read(1):  # once `cat` echoes, it runs in the namespaces
            raise OSError(f"no user namespace: {process.stderr.read().decode(errors='replace').strip()}")
        yield process.pid


@functools.cache
def any_namespace() -> int:
    """Returns a descriptor of a user namespace, open for the life of this process. Raises OSError."""
    with process_inside() as pid:
        return os.open(f"/proc/{pid}/ns/user", os.O_RDONLY | os.O_CLOEXEC)


def owner_of(network: Path) -> int | None:
    """Returns a descriptor, to be closed, of the user namespace that owns a network namespace; None for the machine's own.

    Raises OSError.
    """
    with network.open("rb") as namespace:
        owner = fcntl.ioctl(namespace, _NS_GET_USERNS)
    if os.fstat(owner).st_ino == os.stat("/proc/self/ns/user").st_ino:
        os.close(owner)
        return None
    return owner
