"""Removes the networks and mounts of a node whose containers are gone, and asks the kernel what is left."""

import asyncio
import logging
import socket
from contextlib import suppress
from pathlib import Path

from tenacity import AsyncRetrying, RetryError, retry_if_result, stop_after_delay, wait_fixed

from veil.base.settings.node import NodeSettings
from veil.cli.node_reset.footprint import Footprint, firewall_tables
from veil.cli.node_reset.processes import carriers_of, shims_of, veil_processes
from veil.errors import VeilError
from veil.host.agent.network.isolation import OWN_PORTS, passing_blocks
from veil.host.agent.network.networks import interfaces, networks_in
from veil.host.agent.volumes.guest_disk import POINT
from veil.host.runtime.machine.disk_use import remove_tree
from veil.host.runtime.machine.fixed_disk import FixedDisk
from veil.host.runtime.machine.forwarding import let_pass, passing_rules
from veil.host.runtime.machine.mounts import mounts_below, unmount, unmount_below
from veil.host.services.supervisor import end

log = logging.getLogger(__name__)

SETTLE_S = 5.0
"""How long the reset waits for the kernel, which frees links and loop devices a moment after their last use."""

_POLL_S = 0.1


async def remove_networks(settings: NodeSettings) -> None:
    """Ends the carrier, and removes links, namespaces and rules. Raises ContainerFailed."""
    root = settings.directory / "networks"
    await asyncio.to_thread(end, settings.directory)
    networks = networks_in(root, subnet=settings.network_subnet, plugins=settings.cni_plugins)
    for instance in networks.instances():
        try:
            await networks.remove(instance)
        except VeilError as error:  # its link goes with its namespace
            log.warning("network of %s: %s", instance, error.message)
            unmount_below(networks.home(instance))
            remove_tree(networks.home(instance))
    await networks.clear()


async def remove_networks_and_mounts(footprint: Footprint) -> list[str]:
    """Removes the node's networks and mounts, and returns what is left.

    What the operator has mounted in the directory stays, such as a disk for claims.
    """
    directory = footprint.directory
    subnet = footprint.settings.network_subnet
    leftovers = []
    root = directory / "networks"
    links = interfaces(root)
    if footprint.has_run and (footprint.settings.runtime == "containerd" or firewall_tables(directory)):
        blocks = passing_blocks(root) | {subnet}
        shared = {other.network_subnet for other in footprint.neighbours} & blocks
        needed_blocks = [block for block in shared if await passing_rules(block, OWN_PORTS)]
        await remove_networks(footprint.settings)
        for block in needed_blocks:
            await let_pass(block, OWN_PORTS)
        leftovers = [f"iptables rule {rule}" for block in blocks - shared for rule in await passing_rules(block, OWN_PORTS)]
    for point in reversed(_instances_mounts(directory)):
        unmount(point)
    try:
        FixedDisk(directory / POINT).unmount()
    except OSError as error:
        log.warning("%s: %s", directory / POINT, error.strerror)
    with suppress(RetryError):
        poll = AsyncRetrying(retry=retry_if_result(bool), stop=stop_after_delay(SETTLE_S), wait=wait_fixed(_POLL_S))
        await poll(asyncio.to_thread, _left_in_kernel, directory, links)
    return leftovers + _left_in_kernel(directory, links)


def left_processes(directory: Path) -> list[str]:
    return [
        *(f"process {veil.id.pid} (veil {veil.command})" for veil in veil_processes() if veil.directory == directory),
        *(f"process {carrier.pid} (carries connections)" for carrier in carriers_of(directory)),
        *(f"process {shim.id.pid} (a container's shim)" for shim in shims_of(directory)),
    ]


def _instances_mounts(directory: Path) -> list[Path]:
    homes = [(directory / name).resolve() for name in ("volumes", "networks")]
    return [point for home in homes for point in mounts_below(home) if point != home]


def _left_in_kernel(directory: Path, links: set[str]) -> list[str]:
    return [
        *(f"mount {point}" for point in (*_instances_mounts(directory), *mounts_below(directory / POINT))),
        *(f"loop device {device}" for device in FixedDisk(directory / POINT).loop_devices()),
        *(f"link {name}" for _, name in socket.if_nameindex() if name in links),
        *(f"nftables table {name}" for name in firewall_tables(directory)),
    ]
