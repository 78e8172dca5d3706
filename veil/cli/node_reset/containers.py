"""Stops and deletes the containers of a stopped node, and what their runtime keeps for them.

Nodes may share containerd, its namespace and their parent cgroup. A container is this node's if it logs into its directory.
What nodes share is removed with the last of them.
"""

import asyncio
import logging
import os
from collections.abc import Collection
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from veil.base import presence
from veil.base.settings.node import NodeSettings
from veil.cli.node_reset.footprint import Footprint
from veil.cli.node_reset.processes import carriers_of, shims_of
from veil.errors import ConfigInvalid, RuntimeUnavailable, VeilError
from veil.host.agent.plan.keys import LABEL_NODE
from veil.host.runtime.containerd.connection import ContainerdConnection
from veil.host.runtime.containerd.isolation.apparmor import unload_unused_profile
from veil.host.runtime.containerd.records import STDOUT, limits_of
from veil.host.runtime.containerd.removal import folders_of, remove_folders, remove_namespace
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.machine.detached import children_of
from veil.host.runtime.machine.disk_use import remove_tree
from veil.host.runtime.machine.leftovers import cgroup_members, cgroup_roots, kill_all, remove_cgroups
from veil.node.instances.shutdown import stop_containers
from veil.node.runtimes import make_runtime

log = logging.getLogger(__name__)

GRACE_MAX_S = 300.0
"""The longest grace period that a container gets, as at a shutdown of the machine."""

_GROUPS = ("guests", "own", "services", "answers")
"""A node makes these cgroups below its parent."""


async def remove_containers(footprint: Footprint) -> list[str]:
    """Removes the node's containers, and returns what is left. Raises VeilError while containers may still run."""
    settings = footprint.settings
    if settings.runtime == "containerd":
        return await _remove_from_containerd(footprint)
    if not footprint.has_run:
        return []
    if settings.runtime == "docker" and not settings.name:
        raise ConfigInvalid("Docker knows the node's containers by VEIL_NODE_NAME, which is not set", hint="set it")
    await _stop_gracefully(settings)
    return await _delete(settings)


async def _remove_from_containerd(footprint: Footprint) -> list[str]:
    own_containerd = _private_containerd(footprint)
    if own_containerd is not None and own_containerd.has_containers():
        await own_containerd.start()
    leftovers = []
    if footprint.has_run and (own_containerd is None or own_containerd.process is not None):
        leftovers = await _empty_namespace(footprint)
    if own_containerd is not None:
        await own_containerd.stop()
        await asyncio.to_thread(remove_tree, own_containerd.directory / "root")
    await asyncio.to_thread(_end_carriers, footprint.directory)
    if footprint.has_run and not footprint.neighbours:
        await asyncio.to_thread(unload_unused_profile)
    return leftovers


def _private_containerd(footprint: Footprint) -> PrivateContainerd | None:
    """Returns the containerd that `veil dev` has given the node."""
    home = footprint.directory / "containerd"
    if not presence.is_file(home / "snapshotter"):
        return None
    configured_home = footprint.settings.containerd_socket.parent  # its cgroup's name depends on how the path is spelled
    return PrivateContainerd(configured_home if configured_home.resolve() == home else home, home.with_suffix(".log"))


async def _empty_namespace(footprint: Footprint) -> list[str]:
    settings = footprint.settings
    leftovers = []
    connection = ContainerdConnection(settings.containerd_socket, settings.containerd_namespace)
    try:
        records = await _records(connection, footprint.directory)
        if own := [record for record in records or () if _is_own(record, settings)]:
            settings = replace(settings, cgroup_parent=_cgroup_parent_of(own[0]), containerd_snapshotter=own[0].snapshotter)
            for name in {record.labels[LABEL_NODE] for record in own}:
                await _stop_gracefully(replace(settings, name=name))
            leftovers += await _delete(settings, {record.id for record in own})
        is_shared = len(records or ()) > len(own) or footprint.shares("containerd_socket", "containerd_namespace")
        if is_shared:
            log.warning("containerd's namespace %s stays with its images, because others use it", connection.namespace)
        elif records is not None:
            await remove_namespace(connection)
    finally:
        await connection.close()
    await asyncio.to_thread(_end_carriers, footprint.directory)
    if not is_shared and (records is not None or not _has_containers(settings.cgroup_parent)):
        leftovers += await asyncio.to_thread(_remove_folders_and_cgroups, replace(footprint, settings=settings))
    return leftovers


async def _records(connection: ContainerdConnection, directory: Path) -> list[Any] | None:
    """Returns containerd's records of containers.

    Returns None if containerd is off or uninstalled and the node runs nothing. Raises RuntimeUnavailable.
    """
    try:
        return list((await connection.call("containers", "List")).containers)
    except RuntimeUnavailable as error:
        if shims := shims_of(directory):
            raise RuntimeUnavailable(
                f"{len(shims)} containers are left: {error.message}", hint="start containerd, and run the command again"
            ) from error
        log.warning("%s. To remove the node's images, start it and run the command again", error.message)
        return None


def _is_own(record: Any, settings: NodeSettings) -> bool:
    if LABEL_NODE not in record.labels:
        return False
    output = Path(record.labels.get(STDOUT, "/")).resolve()
    has_moved = record.labels[LABEL_NODE] == settings.name and not presence.exists(output.parent)
    return has_moved or output.is_relative_to((settings.directory / "logs").resolve())


def _cgroup_parent_of(record: Any) -> str:
    group = Path(limits_of(record)[0]).parent
    return str(group.parent if group.name in _GROUPS else group)


def _has_containers(parent: str) -> bool:
    return bool({*cgroup_members(parent)} - {*cgroup_members(f"{parent}/answers")})


async def _stop_gracefully(settings: NodeSettings) -> None:
    try:
        await stop_containers(settings, grace_max_s=GRACE_MAX_S)
    except RuntimeUnavailable:
        raise
    except VeilError as error:
        log.warning("a container is killed: %s", error.message)


async def _delete(settings: NodeSettings, ids: Collection[str] | None = None) -> list[str]:
    """Deletes these containers, or all that the runtime lists. Returns what is left."""

    async def remaining_ids() -> list[str]:
        return [container.id for container in await runtime.list() if ids is None or container.id in ids]

    runtime = make_runtime(settings, for_containers=False)
    await runtime.start_driver()
    try:
        for id in await remaining_ids():
            await runtime.delete(id)
        return [f"container {id}" for id in await remaining_ids()]
    finally:
        await runtime.close()


def _end_carriers(directory: Path) -> None:
    for process in carriers_of(directory):
        kill_all([process, *children_of(process)])


def _remove_folders_and_cgroups(footprint: Footprint) -> list[str]:
    """Removes the runtime's folders and cgroups, and returns what is left.

    The parent cgroup is removed only if it is empty, because it may be the operator's, with other programs in it.
    """
    settings = footprint.settings
    socket = settings.containerd_socket
    namespace = settings.containerd_namespace
    parent = settings.cgroup_parent
    remove_folders(socket, namespace, parent)
    groups = [f"{parent}/answers/{namespace}"]
    if not footprint.shares("cgroup_parent") and not any(cgroup_members(f"{parent}/{name}") for name in _GROUPS):
        groups = [f"{parent}/{name}" for name in _GROUPS]
        for group in groups:
            remove_cgroups(group)
        for root in cgroup_roots():
            with suppress(OSError):
                os.rmdir(f"{root}/{parent}")
    leftovers = [f"cgroup {group}" for group in groups if any(os.path.isdir(f"{root}/{group}") for root in cgroup_roots())]
    return leftovers + [f"folder {folder}" for folder in folders_of(socket, namespace)]
