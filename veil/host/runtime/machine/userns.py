"""Makes user namespaces, whose root has no rights outside. Source: user_namespaces(7), ioctl_ns(2)."""

import fcntl
import functools
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from veil.base.processes import subprocesses

IDS = 1 << 31
"""How many users and groups there are inside, from 0 on: all that Kubernetes and runc accept."""

LOW_IDS = 1 << 20
"""How many ids follow FIRST outside. A namespace that release 0.9.0 made has only these."""

FIRST = 1 << 30
"""Id 0 inside is this id outside, on every machine: above what useradd gives people for their own containers (SUB_UID_MAX), in
the part that systemd leaves to containers.
"""

_NS_GET_USERNS = 0xB701


class IdRange(NamedTuple):
    """Maps ``size`` ids, as one line of a ``uid_map`` does."""

    inside: int
    outside: int
    size: int


RANGES = (IdRange(0, FIRST, LOW_IDS), IdRange(LOW_IDS, IDS + LOW_IDS - 1, IDS - LOW_IDS))
"""The high ids fill the end of the kernel's range, which is 2^32 - 2, because directory services use those below 2^31.

systemd's UIDS-GIDS warns that devpts' options and setfsuid read such numbers as negative. A container passes its own ids to both,
and the usual users stay below 2^31 outside too.
"""


def id_outside(inside: int) -> int:
    """Returns the machine's id for a user or group of a container."""
    (ids,) = (ids for ids in RANGES if ids.inside <= inside < ids.inside + ids.size)
    return ids.outside + inside - ids.inside


@contextmanager
def process_inside(*more: str) -> Iterator[int]:
    """Yields the pid of a process in a new user namespace, and in new namespaces of the kinds that ``unshare`` calls ``more``.

    Raises OSError.
    """
    with waiting_process("unshare", "--user", *more) as pid:
        for kind in ("uid_map", "gid_map"):
            Path(f"/proc/{pid}/{kind}").write_text("".join(f"{ids.inside} {ids.outside} {ids.size}\n" for ids in RANGES))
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


def ranges_of(network: Path) -> list[IdRange]:
    """Returns the ids of the user namespace that owns a network namespace. Raises OSError, also for the machine's own."""
    with opened_owner(network) as owner, waiting_process("nsenter", f"--user={owner}", "--preserve-credentials") as pid:
        lines = Path(f"/proc/{pid}/uid_map").read_text().splitlines()
    return [IdRange(*map(int, line.split())) for line in lines]


@contextmanager
def opened_owner(network: Path) -> Iterator[Path]:
    """Yields a path of the user namespace that owns a network namespace. Raises OSError, also for the machine's own."""
    owner = owner_of(network)
    if owner is None:
        raise OSError(0, "it belongs to the machine's root", str(network))
    try:
        yield Path(f"/proc/{os.getpid()}/fd/{owner}")
    finally:
        os.close(owner)
