"""Says whether guests write on a file system of their own, and else what they can see."""

import os

from veil.host.agent.volumes.guest_disk import GuestDisk
from veil.host.agent.warnings import InstanceWarnings
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.ports import Runtime
from veil.node.conditions.health import ConditionVerdict

NAMED_MAX = 5


def obstacle_in(runtime: Runtime, snapshotter: str) -> str:
    """Returns why this node can give guests no file system of their own; empty if it may try."""
    if not isinstance(runtime, ContainerdRuntime):
        return f"the runtime is {runtime.name}"
    if snapshotter != "overlayfs":
        return f"the snapshotter is {snapshotter}"
    return "the node does not run as root" if os.geteuid() else ""


def guest_disk_verdict(guests: GuestDisk, warnings: InstanceWarnings) -> ConditionVerdict:
    """Returns the verdict of the condition GuestDiskFixed."""
    if guests.problem:
        return ConditionVerdict(False, "GuestDiskFailed", f"{guests.disk.file}: {guests.problem}")
    if guests.share() is None:
        return ConditionVerdict(True, "NoShare")
    if guests.obstacle:
        effect = "`df` shows guests the size and the free space of this machine's disk, and only evictions hold them to the share"
        return ConditionVerdict(False, "HostDiskShown", f"{effect}: {guests.obstacle}")
    if on_host := warnings.guests_on_host_disk():
        more = f" and {len(on_host) - NAMED_MAX} more" if len(on_host) > NAMED_MAX else ""
        names = ", ".join(on_host[:NAMED_MAX])
        return ConditionVerdict(False, "GuestsOnHostDisk", f"`df` shows this machine's disk to {names}{more}")
    return ConditionVerdict(True, "Mounted")
