"""The supply is what a node's machine has to offer, and to whose workloads its operator gives it."""

from dataclasses import dataclass

from veil.agent.machine.capacity import CapacityLimits, MeasuredCapacity, disk_in_use_bytes, measure_machine
from veil.agent.machine.consent import Consent
from veil.agent.machine.gpus import Gpus
from veil.agent.machine.pressure import Pressures
from veil.agent.volumes.nfs import NfsMounts
from veil.node.grants import Grants
from veil.node.parts.circles import Circles
from veil.node.parts.cluster_state import ClusterState
from veil.node.parts.foundation import Foundation
from veil.node.runtimes import most_given


@dataclass(frozen=True, slots=True, kw_only=True)
class Supply:
    """Holds the parts that measure the machine, and what its operator has consented to."""

    pressures: Pressures
    gpus: Gpus
    capacity: MeasuredCapacity
    consent: Consent
    nfs: NfsMounts
    grants: Grants


def make_supply(base: Foundation, state: ClusterState, circles: Circles) -> Supply:
    """Makes the parts from the operator's settings."""
    settings, directory = base.settings, base.settings.directory
    pressures, gpus = Pressures(base.runtime, base.clock), Gpus(base.runtime)
    capacity = MeasuredCapacity(
        base.clock,
        directory,
        limits=CapacityLimits(share=settings.capacity_share, most=most_given(settings), instances_max=settings.instances),
        measure=lambda path: measure_machine(path, gpu_count=gpus.usable_count if base.classes.give_gpus else 0),
        closed=lambda: bool(pressures.active),
        disk_taken=lambda: disk_in_use_bytes(directory) - circles.disk_within_requests_bytes(),
    )
    consent = Consent(
        network=settings.host_network == "yes",
        pid=settings.host_pid == "yes",
        ipc=settings.host_ipc == "yes",
        ports=settings.host_ports,
    )
    nfs = NfsMounts(settings.nfs_mounts)
    grants = Grants(consent, paths=settings.host_paths, nfs=nfs, owns=state.viewpoint.owns)
    return Supply(pressures=pressures, gpus=gpus, capacity=capacity, consent=consent, nfs=nfs, grants=grants)
