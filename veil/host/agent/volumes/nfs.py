"""Gives the operator's own namespaces the directories of NFS servers that the operator has mounted on this node.

Veil mounts none itself. A mount is the machine's, reaches private addresses, and is to outlive an agent; the machine's own tools
keep it and put it back. Veil only makes sure that a container gets it while it is mounted and its server answers: a process that
touches the directory of a silent server hangs.
"""

import contextlib
import subprocess
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path

from veil.base.processes import subprocesses
from veil.errors import NotFound
from veil.host.runtime.machine.mounts import mounts

ANSWER_S = 5.0
"""How long a server may take."""


def answers(point: Path) -> bool:
    """True if the file system at ``point`` reports how full it is. NFS never answers that from a cache.

    A child process asks, because it can be killed if it hangs.
    """
    command = ("stat", "--file-system", str(point))
    quiet = subprocess.DEVNULL
    child = subprocesses.start_blocking(command, stdin=quiet, stdout=quiet, stderr=quiet)
    with contextlib.suppress(subprocess.TimeoutExpired):
        return child.wait(ANSWER_S) == 0
    child.kill()
    with contextlib.suppress(subprocess.TimeoutExpired):
        child.wait(1.0)
    return False


class NfsMounts:
    """Knows the operator's NFS mounts. ``given`` says where each ``SERVER:/DIRECTORY`` is."""

    def __init__(
        self,
        given: Iterable[tuple[str, Path]] = (),
        *,
        mounted: Callable[[], Iterable[tuple[Path, str]]] = mounts,
        answers: Callable[[Path], bool] = answers,
    ) -> None:
        self._given: Mapping[str, Path] = dict(given)
        self._mounted = mounted
        self._answers = answers

    def find(self, export: str) -> Path | None:
        """Returns where an export is mounted on this machine; None for nowhere."""
        return self._given.get(export)

    def check(self, point: Path) -> None:
        """Raises NotFound for a mount that no container may have now. Blocks for ANSWER_S at most, or little more."""
        if point not in [path for path, _ in self._mounted()]:
            raise NotFound(f"nothing is mounted at {point} on this node", hint="mount it there, as VEIL_NFS_MOUNTS says")
        if not self._answers(point):
            raise NotFound(f"the server of {point} does not answer", hint="check that the server runs; the node keeps trying")
