"""Measures the machine from which a share is taken. The founding commands use it before the node exists."""

import shutil

from veil.base import presence
from veil.base.settings.node import NodeSettings
from veil.base.types import Figures
from veil.errors import Conflict
from veil.host.agent.machine.capacity import SYSTEM_RESERVE, measure_machine, part_of
from veil.host.agent.machine.gpu_inventory import find_gpus
from veil.host.agent.volumes import guest_disk
from veil.host.lending.shares import FREE, LendableMachine, rounded
from veil.node.runtimes import capacity_limits, make_classes


def lendable_machine(settings: NodeSettings) -> LendableMachine:
    """Returns the node's part of its machine, with all GPUs, used or not. Blocks."""
    directory = settings.directory.absolute()
    nearest = next(path for path in (directory, *directory.parents) if presence.exists(path))
    gpu_count = len(find_gpus(settings.cdi_dirs).gpus) if make_classes(settings).give_gpus else 0
    size = rounded(part_of(measure_machine(nearest, gpu_count=gpu_count), settings.capacity_share, capacity_limits(settings)))
    spare_bytes = guest_disk.largest_bytes(directory) if settings.runtime == "containerd" else shutil.disk_usage(nearest).free
    return LendableMachine(size=size, most=size.without(SYSTEM_RESERVE), spare_disk_bytes=spare_bytes)


def lendable_quota(quota: Figures) -> LendableMachine:
    """Returns what a Kubernetes member takes its share from. The node's own pods have another quota."""
    return LendableMachine(size=quota, most=quota, spare_disk_bytes=quota.disk_bytes, how_to_grow="raise the chart's `quota`")


def check_runtime(settings: NodeSettings, share_text: str) -> None:
    """Raises Conflict if a node that does not run yet cannot choose a share of that kind."""
    if settings.runtime == "kubernetes" and share_text != FREE:
        raise Conflict(
            "a member that is a Kubernetes cluster lends a part of its quota, which only its running node reads",
            hint="leave out --lend, and run `veil lend` once the node runs",
        )


def check_disk(settings: NodeSettings, share: Figures | None) -> str:
    """Returns a warning, or nothing. Raises Conflict if the guests' file system cannot have the share's size. Blocks."""
    if settings.runtime != "containerd":
        return ""
    return guest_disk.check_size(settings.directory, None if share is None else share.disk_bytes)
