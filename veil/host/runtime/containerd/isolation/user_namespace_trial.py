"""Finds out whether this machine can run containers in user namespaces: creates one from an empty file and removes it unstarted.

Asking for versions would not tell. Besides the kernel it depends on the file systems of layers and volumes, on runc, on who may
enter containerd's directories, and on what a sandbox around all this refuses.
"""

import asyncio
import contextlib
import logging
import secrets
import signal
from pathlib import Path
from typing import Any

from veil.errors import AlreadyExists, Conflict, NotFound, VeilError
from veil.host.runtime.classes import PLAIN
from veil.host.runtime.containerd.connection import ContainerdConnection
from veil.host.runtime.containerd.images.snapshots import Snapshots
from veil.host.runtime.containerd.isolation.user_namespace import clear, stage_mounts, with_user_namespace
from veil.host.runtime.containerd.records import record_of, runtime_of, with_owner
from veil.host.runtime.containerd.schema import message
from veil.host.runtime.containerd.spec import User, runtime_spec
from veil.host.runtime.containerd.tasks import TaskFiles, Tasks, spec_any
from veil.host.runtime.machine.userns import FIRST
from veil.host.runtime.ports import ContainerSpec, Mount

log = logging.getLogger(__name__)

NAMESPACE = "veil-trial"
"""The trial has a namespace of its own in containerd, so that no node takes its container for one of its own."""

KILL_DEADLINE_S = 10.0

REASON_MAX_CHARS = 1000
"""containerd refuses labels of over 4096 bytes."""

_ANSWER = "veil.dev/user-namespaces"
_YES = "yes"
"""This label of containerd's namespace holds the trial's answer. It has this value if user namespaces work."""
_OVERLAYS = "overlayfs"
_SNAPSHOTTERS = (_OVERLAYS, "native")
_NOWHERE = Path("/dev/null")
_IN_MEMORY = Path("/dev/shm")  # noqa: S108 - a volume in memory like any other
_PROGRAM = "trial"


async def why_not(socket: Path, *, snapshotter: str, runc_root: Path | None, cgroup_parent: str) -> str:
    """Returns what prevents user namespaces, in containerd's or the kernel's words; empty when they work."""
    if snapshotter not in _SNAPSHOTTERS:
        return f"user namespaces are not supported with the snapshotter {snapshotter}"
    connection = ContainerdConnection(socket, NAMESPACE)
    snapshots = Snapshots(connection, snapshotter)
    tasks = Tasks(connection)
    id = f"trial-{secrets.token_hex(8)}"
    home = socket.parent / "veil-mounts" / id
    container = ContainerSpec(
        id=id,
        image="",
        command=(f"/{_PROGRAM}",),
        stdout=_NOWHERE,
        stderr=_NOWHERE,
        mounts=(Mount(source=_IN_MEMORY, destination="/volume"),),
    )
    spec = with_user_namespace(runtime_spec(container, {}, User(), f"{cgroup_parent}/{id}"), home)
    try:
        with contextlib.suppress(AlreadyExists):
            await connection.call("namespaces", "Create", namespace=_namespace(name=NAMESPACE))
        runtime = runtime_of(PLAIN, runc_root)
        record = record_of(id=id, snapshotter=snapshotter, snapshot_key=id, runtime=runtime, spec=spec_any(spec))
        await connection.call("containers", "Create", container=record)
        layers = await asyncio.to_thread(_layers, await snapshots.prepare(id, ""), snapshotter)
        await tasks.create(
            id, await asyncio.to_thread(stage_mounts, spec, layers), TaskFiles(_NOWHERE, _NOWHERE), with_owner(runtime, FIRST)
        )
    except (VeilError, OSError) as error:
        return str(error)
    else:
        return ""
    finally:
        await asyncio.to_thread(clear, home)
        await _remove(connection, snapshots, tasks, id)


async def remember(connection: ContainerdConnection, reason: str) -> None:
    """Stores the trial's answer with containerd's namespace, for commands that ask about the node."""
    labels = {_ANSWER: reason[:REASON_MAX_CHARS] or _YES}
    mask = message("google.protobuf.FieldMask")(paths=[f"labels.{_ANSWER}"])
    namespace = _namespace(name=connection.namespace, labels=labels)
    await connection.call("namespaces", "Update", namespace=namespace, update_mask=mask)


async def remembered(socket: Path, namespace: str) -> str | None:
    """Returns the stored answer of the last trial; None when there was none. Raises RuntimeUnavailable."""
    connection = ContainerdConnection(socket, namespace)
    try:
        answer = (await connection.call("namespaces", "Get", name=namespace)).namespace.labels.get(_ANSWER)
    except NotFound:
        return None
    finally:
        await connection.close()
    return "" if answer == _YES else answer


async def _remove(connection: ContainerdConnection, snapshots: Snapshots, tasks: Tasks, id: str) -> None:
    try:
        with contextlib.suppress(NotFound):
            await tasks.kill(id, signal.SIGKILL)  # or containerd waits for its output
            await tasks.wait(id, timeout_s=KILL_DEADLINE_S)
            await tasks.delete(id)
        await snapshots.remove(id)
        with contextlib.suppress(NotFound):
            await connection.call("containers", "Delete", id=id)
        with contextlib.suppress(NotFound, Conflict):  # another trial may be under way
            await connection.call("namespaces", "Delete", name=NAMESPACE)
    except VeilError as error:
        log.warning("container %s in containerd's namespace %s cannot be removed: %s", id, NAMESPACE, error.message)
    finally:
        await connection.close()


def _namespace(**fields: Any) -> Any:
    return message("containerd.services.namespaces.v1.Namespace")(**fields)


def _layers(mounts: Any, snapshotter: str) -> list[Any]:
    """Returns the trial's root: an overlay that is made inside the snapshot, or with ``native`` the snapshot itself."""
    root = Path(mounts[0].source)
    parts = {f"{name}dir": root / name for name in ("lower", "upper", "work")}
    for part in parts.values():
        part.mkdir()
    for directory in (root, parts["lowerdir"]):
        (directory / _PROGRAM).touch(mode=0o755)
    if snapshotter != _OVERLAYS:
        return list(mounts)
    options = [f"{name}={path}" for name, path in parts.items()]
    return [message("containerd.types.Mount")(type="overlay", source="overlay", options=options)]
