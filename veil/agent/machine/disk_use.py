"""Measures how much of the node's disk an Instance holds, and decides whether that is more than it may.

What a container holds is what it wrote to its own root and its log files, those of runs before among them; a volume holds what
is in it. The rules are the kubelet's. Figures stay in this process: what is said of an excess names who, not how much.
"""

import asyncio
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from veil.agent.plan.spec import InstancePlan, LogPaths
from veil.agent.volumes.directories import VolumeKind
from veil.errors import NotFound
from veil.runtime.images.reference import full_name
from veil.runtime.machine.disk_use import tree_bytes
from veil.runtime.ports import Runtime
from veil.types import ReplicaKey

EVICTED_MIN_BYTES = 16 << 20
"""An Instance is evicted for the disk's sake only if it holds this much over its request: else nothing would be gained."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Held:
    """What one Instance holds, in bytes. ``memory`` are the volumes that are not on a disk."""

    containers: Mapping[str, int]
    volumes: Mapping[str, int]
    memory: Mapping[str, int]
    claims: Mapping[str, int] = field(default_factory=dict)
    """Claims stay when the Instance ends, and have room of their own."""

    @property
    def disk_bytes(self) -> int:
        return sum(self.containers.values()) + sum(self.volumes.values())


def is_limited(plan: InstancePlan) -> bool:
    """True if the Instance has any limit of disk that it could exceed."""
    return any(planned.disk_bytes for planned in plan.everything) or any(volume.limit_bytes for volume in plan.volumes)


def within_requests_bytes(plan: InstancePlan, held: Held) -> int:
    """Returns how much an Instance holds of what was promised to it, the room of its claims included."""
    claims = sum(min(held.claims.get(volume.name, 0), volume.limit_bytes) for volume in plan.volumes)
    return min(held.disk_bytes, requested_bytes(plan)) + claims


def requested_bytes(plan: InstancePlan) -> int:
    """Returns how much disk was promised to an Instance."""
    return sum(planned.disk_bytes for planned in plan.lasting)


def excess(plan: InstancePlan, held: Held) -> str:
    """Returns what holds more than it may, in words; empty when nothing does. Pure."""
    for planned in plan.everything:
        if 0 < planned.disk_bytes < held.containers.get(planned.name, 0):
            return f"container {planned.name} used more than its ephemeral-storage"
    for volume in plan.volumes:
        if 0 < volume.limit_bytes < {**held.volumes, **held.memory, **held.claims}.get(volume.name, 0):
            return f"volume {volume.name} used more than its {'size' if volume.name in held.claims else 'sizeLimit'}"
    if 0 < plan.disk_bytes < held.disk_bytes:
        return "containers and volumes together used more than the containers' ephemeral-storage"
    return ""


def most_over(held: Iterable[tuple[ReplicaKey, InstancePlan, Held]], images: Mapping[ReplicaKey, int]) -> ReplicaKey | None:
    """Returns the Instance that holds most over its request, with its images, if that is enough to matter.

    One that names no figure has requested nothing. Pure.
    """
    over = {key: one.disk_bytes + images.get(key, 0) - requested_bytes(plan) for key, plan, one in held}
    worst = max(over, key=lambda key: (over[key], key), default=None)
    return worst if worst is not None and over[worst] >= EVICTED_MIN_BYTES else None


async def image_shares(runtime: Runtime, plans: Mapping[ReplicaKey, InstancePlan]) -> dict[ReplicaKey, int]:
    """Returns the bytes of each Instance's images, divided among all that use them.

    What was loaded by hand is the operator's own.

    Raises VeilError.
    """
    shares = dict.fromkeys(plans, 0)
    for image in [image.name for image in await runtime.images() if image.pulled]:
        users = [key for key, plan in plans.items() if image in {full_name(planned.spec.image) for planned in plan.everything}]
        size_bytes = await runtime.image_bytes(image) if users else 0
        for key in users:
            shares[key] += size_bytes // len(users)
    return shares


async def measure(runtime: Runtime, plan: InstancePlan, logs: LogPaths, instance: str) -> Held:
    """Measures what an Instance holds. Takes a thread for as long as the volumes take to walk through. Raises VeilError."""
    containers = {}
    for planned in plan.everything:
        try:
            written = await runtime.written(planned.spec.id)
        except NotFound:
            written = 0
        containers[planned.name] = written
    return await asyncio.to_thread(_with_trees, containers, plan, logs, instance)


def _with_trees(written: Mapping[str, int], plan: InstancePlan, logs: LogPaths, instance: str) -> Held:
    empty_dirs = [volume for volume in plan.volumes if volume.kind is VolumeKind.EMPTY_DIR]
    claims = [volume for volume in plan.volumes if volume.kind is VolumeKind.CLAIM]
    return Held(
        containers={name: size + tree_bytes(logs.container(instance, name)) for name, size in written.items()},
        volumes={volume.name: tree_bytes(volume.source, inodes_count=True) for volume in empty_dirs if not volume.in_memory},
        memory={volume.name: tree_bytes(volume.source, inodes_count=True) for volume in empty_dirs if volume.in_memory},
        claims={volume.name: tree_bytes(volume.source, inodes_count=True) for volume in claims},
    )
