"""Removes what outlives the containers of a namespace: its images, its answerers, and its files beside containerd's socket.

An answerer is the process that serves containers their own /proc files (:mod:`veil.host.runtime.containerd.isolation.answerer`).
"""

from contextlib import suppress
from pathlib import Path

from veil.base import presence
from veil.errors import NotFound
from veil.host.runtime.containerd.connection import ContainerdConnection
from veil.host.runtime.containerd.isolation.groups import ContainerGroups
from veil.host.runtime.containerd.isolation.views import Views
from veil.host.runtime.machine.disk_use import remove_tree
from veil.host.runtime.machine.mounts import mounts_below, unmount_below

COLLECT_DEADLINE_S = 600.0
"""How long containerd may take to delete the layers of all images."""


async def remove_namespace(connection: ContainerdConnection) -> None:
    """Removes a namespace that has no container, with its images. Raises RuntimeUnavailable, or Conflict if it is not empty."""
    for image in (await connection.call("images", "List")).images:
        await connection.call("images", "Delete", name=image.name)
    for download in (await connection.call("content", "ListStatuses")).statuses:
        with suppress(NotFound):
            await connection.call("content", "Abort", ref=download.ref)
    for lease in (await connection.call("leases", "List")).leases:
        await connection.call("leases", "Delete", id=lease.id)
    last = (await connection.call("leases", "Create")).lease  # only a deletion can wait for the garbage collector
    await connection.call("leases", "Delete", id=last.id, sync=True, deadline_s=COLLECT_DEADLINE_S)
    await connection.call("namespaces", "Delete", name=connection.namespace)


def folders_of(socket: Path, namespace: str) -> list[Path]:
    """Returns the folders that drivers have made for a namespace."""
    homes = (socket.parent.resolve() / f"veil-{kind}" for kind in ("consoles", "joined", "launches", "mounts", "own", "views"))
    return [folder for home in homes for folder in presence.glob(home, "*") if folder.name == namespace]


def remove_folders(socket: Path, namespace: str, cgroup_parent: str) -> None:
    """Ends the answerers of a namespace without containers, and removes its folders. It needs no containerd. Blocks."""
    Views(socket, namespace, ContainerGroups(cgroup_parent, apart=True)).end_answers()
    for folder in folders_of(socket, namespace):
        unmount_below(folder)
        if not mounts_below(folder):  # a mount that is left may lead to a volume's data
            remove_tree(folder)
        with suppress(OSError):  # it has other namespaces
            folder.parent.rmdir()
