"""Mounts a dataset for one Instance, read-only with all that is mounted below it.

A runtime's "ro" holds only for the top of a tree of mounts. So containers get a copy of the tree that is read-only throughout.
"""

import os
from collections.abc import Callable, Iterable
from pathlib import Path

from veil.base import presence
from veil.errors import NotFound
from veil.host.agent.volumes.nfs import answers
from veil.host.datasets.rules import Dataset
from veil.host.runtime.containerd.isolation.idmap import mount_read_only
from veil.host.runtime.machine.mounts import mounts, unmount_below


def check_folder(
    dataset: Dataset,
    *,
    mounted: Callable[[], Iterable[tuple[Path, str]]] = mounts,
    answers: Callable[[Path], bool] = answers,
) -> None:
    """Raises NotFound for a dataset that no container may have now. Blocks. The owner reads the message, so it has no path."""
    if dataset.nfs:
        enclosing = {point: kind for point, kind in mounted() if dataset.path.is_relative_to(point)}
        if not enclosing or not enclosing[max(enclosing, key=lambda point: len(point.parts))].startswith("nfs"):
            raise NotFound("its NFS export is not mounted", hint="mount it at the dataset's path")
        if not answers(dataset.path):
            raise NotFound("its NFS server does not answer", hint="check that the server runs")
    if not os.path.isdir(dataset.path):
        raise NotFound("its folder does not exist", hint="create it, or correct the dataset's path")


def mount_dataset(dataset: Dataset, point: Path) -> None:
    """Mounts ``dataset`` at ``point``, unless it is there already. Blocks. Raises NotFound, OSError."""
    check_folder(dataset)
    if presence.exists(point) and os.path.samestat(point.stat(), dataset.path.stat()):
        return
    unmount_below(point)
    point.mkdir(parents=True, exist_ok=True, mode=0o700)
    mount_read_only(dataset.path, point)
