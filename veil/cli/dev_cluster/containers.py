"""Stops the containers of a stopped node gracefully, and removes what they have outside the node's directory.

A container's exit must not count here: the machine has stopped, and the replica goes on when the node is back. So the shim that
would record the exit is killed first (for plain processes), or forgets it (for containerd).
"""

import asyncio
import logging
import signal
from pathlib import Path

from veil.base import presence
from veil.base.settings.loading import ENV_FILE, load_settings
from veil.cli.dev_cluster.layout import Layout, NodeRecord
from veil.cli.dev_cluster.nodes import CONTAINERD_NAMESPACE, containerd_of
from veil.cli.node_reset.machine import remove_networks
from veil.errors import VeilError
from veil.host.agent.plan.keys import grace_of
from veil.host.agent.plan.spec import GRACE_DEFAULT_S
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.machine.detached import kill_session, read_record
from veil.host.runtime.machine.mounts import unmount_below
from veil.host.runtime.ports import Container, ContainerState, Runtime
from veil.host.runtime.process import ProcessRuntime

log = logging.getLogger(__name__)


async def has_containers(layout: Layout, runtime: str, node: NodeRecord) -> bool:
    """True if the node has containers to end, even if the node or its containerd was killed."""
    if runtime == "containerd":
        return containerd_of(layout, node.name).has_containers()
    return bool(await _running(ProcessRuntime(Path(node.directory) / "processes")))


async def end_containers(layout: Layout, runtime: str, node: NodeRecord) -> None:
    """Asks the node's containers to end, and kills those that outlast their grace period.

    Records, images and disks stay for the next start.
    """
    directory = Path(node.directory)
    if runtime == "containerd":
        daemon = containerd_of(layout, node.name)
        if daemon.has_containers():
            await _end_tasks(daemon)
        await remove_from_machine(layout, node)
    else:
        await _end_processes(directory / "processes")


async def remove_from_machine(layout: Layout, node: NodeRecord) -> None:
    """Stops a node's containerd and all that it runs, and removes their networks, mounts and cgroups."""
    directory = Path(node.directory)
    await containerd_of(layout, node.name).stop()
    if presence.exists(directory / ENV_FILE):  # or it never ran
        settings = load_settings(directory, {})
        try:
            await remove_networks(settings)
        except VeilError as error:
            log.warning("networks of %s: %s", settings.name, error.message)
    unmount_below(directory)  # volumes in memory


async def _end_tasks(daemon: PrivateContainerd) -> None:
    """Stops the running containers. If the daemon was killed, it starts the daemon first to reach them.

    Their exits are only in the memory of the shims, which end with the daemon.
    """
    await daemon.start()
    runtime = ContainerdRuntime(
        daemon.socket,
        namespace=CONTAINERD_NAMESPACE,
        snapshotter=daemon.snapshotter,
        runc_root=daemon.runc_root,
        cgroup_parent=daemon.cgroup_parent,
    )
    await runtime.start_driver()
    try:
        await asyncio.gather(*(_end(runtime, container) for container in await _running(runtime)))
    finally:
        await runtime.close()


async def _end_processes(root: Path) -> None:
    runtime = ProcessRuntime(root)
    await runtime.start_driver()
    try:
        running = await _running(runtime)
        shims = [shim for container in running if (shim := read_record(root / container.id / "shim")) is not None]
        for shim in shims:
            shim.send(signal.SIGKILL)
        await asyncio.gather(*(_end(runtime, container) for container in running))
        for shim in shims:
            await asyncio.to_thread(kill_session, shim)
    finally:
        await runtime.close()


async def _running(runtime: Runtime) -> list[Container]:
    return [container for container in await runtime.list() if container.state is ContainerState.RUNNING]


async def _end(runtime: Runtime, container: Container) -> None:
    await runtime.stop(container.id, grace_s=grace_of(container.labels, GRACE_DEFAULT_S))
