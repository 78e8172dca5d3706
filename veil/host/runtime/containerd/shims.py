"""Finds the shims' sockets, which are outside of the daemon's directories, and removes what a killed shim or daemon leaves.

Source: containerd ``runtime/v2/shim/util_unix.go`` (SocketAddress), the same from 1.4 to 2.
"""

import contextlib
import hashlib
import logging
from pathlib import Path

from veil.base import presence
from veil.host.runtime.containerd.connection import ContainerdConnection
from veil.host.runtime.machine.detached import identify
from veil.host.runtime.machine.disk_use import remove_tree
from veil.host.runtime.machine.leftovers import cgroup_members, kill_all
from veil.host.runtime.machine.mounts import unmount_below

log = logging.getLogger(__name__)

SOCKETS = Path("/run/containerd/s")


def socket_of(daemon_socket: Path, namespace: str, id: str) -> Path:
    """Returns the socket of one container's shim."""
    return SOCKETS / hashlib.sha256(str(daemon_socket / namespace / id).encode()).hexdigest()


def remove_remains(daemon_socket: Path, namespace: str, id: str, cgroup: str) -> None:
    """Kills and removes what is left of a container whose task containerd does not know. Blocks.

    A shim that ends as it should removes its socket. If the socket is still there, either the shim was killed, or containerd was
    killed while it made or removed the task. In the second case nothing ever tells the shim to end. What it ran is in its
    ``cgroup``.
    """
    socket = socket_of(daemon_socket, namespace, id)
    if not presence.exists(socket):
        return
    words = {f"-namespace\0{namespace}\0".encode(), f"-id\0{id}\0".encode(), f"-address\0{daemon_socket}\0".encode()}
    shims = []
    for path in presence.glob(Path("/proc"), "[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            command = path.read_bytes()
            if b"containerd-shim" in command and all(word in command for word in words):
                shims.append(identify(int(path.parent.name)))
    kill_all([shim for shim in shims if shim is not None])
    kill_all(cgroup_members(cgroup))
    socket.unlink(missing_ok=True)


def remove_bundle(bundle: Path, namespace: str, id: str) -> None:
    """Removes the directory of a task that containerd does not know, with its mounts. Ignores any other directory. Blocks."""
    if (bundle.parent.name, bundle.name) != (namespace, id):
        return
    log.warning("containerd has lost %s of container %s: removing it", bundle, id)
    unmount_below(bundle)
    remove_tree(bundle)


async def known_sockets(daemon_socket: Path) -> list[Path]:
    """Returns the shim sockets of all containers that the daemon has a record of, whether their shims live or not.

    Raises RuntimeUnavailable.
    """
    root = ContainerdConnection(daemon_socket, "default")
    try:
        names = [entry.name for entry in (await root.call("namespaces", "List")).namespaces]
    finally:
        await root.close()
    sockets = []
    for name in names:
        connection = ContainerdConnection(daemon_socket, name)
        try:
            containers = (await connection.call("containers", "List")).containers
        finally:
            await connection.close()
        sockets += [socket_of(daemon_socket, name, container.id) for container in containers]
    return sockets
