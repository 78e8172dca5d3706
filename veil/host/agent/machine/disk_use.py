"""Measures how much of the node's disk an Instance holds, and decides whether that is more than it may.

A container holds what it wrote to its own root, and its log files, including those of earlier runs. A volume holds what is in it.
The rules are the kubelet's. Figures stay in this process: the message about an excess names the container or volume, but no
amount.
"""

import asyncio
import os
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from veil.base.types import ReplicaKey
from veil.errors import NotFound
from veil.host.agent.plan.spec import InstancePlan, LogPaths
from veil.host.agent.volumes.directories import VolumeKind
from veil.host.agent.volumes.guest_folders import GuestFolder
from veil.host.runtime.images.reference import full_name
from veil.host.runtime.machine.disk_use import tree_bytes
from veil.host.runtime.machine.projects import has_limit
from veil.host.runtime.ports import Runtime

EVICTED_MIN_BYTES = 16 << 20
"""An Instance is evicted to free disk only if it holds this much over its request. Otherwise nothing would be gained."""

QUOTA_EXCESS_FACTOR = 2
"""A claim with a quota is evicted only at this many times its size.

The file system's own records can take a full one above it. And a program outside of a user namespace can leave the quota.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Held:
    """What one Instance holds, in bytes. ``memory`` are the volumes that are not on a disk."""

    containers: Mapping[str, int]
    volumes: Mapping[str, int]
    memory: Mapping[str, int]
    claims: Mapping[str, int] = field(default_factory=dict)
    """Claims stay when the Instance ends, and have room of their own."""
    lent_bytes: int | None = None
    """The part of ``disk_bytes`` that lies on the guests' file system; None if the Instance writes on the host's disk."""
    lent_claims: frozenset[str] = frozenset()
    """The claims that lie on the guests' file system."""
    quota_claims: frozenset[str] = frozenset()
    """The claims that a quota holds to their size."""

    @property
    def disk_bytes(self) -> int:
        return sum(self.containers.values()) + sum(self.volumes.values())


def is_limited(plan: InstancePlan) -> bool:
    """True if the Instance has any limit of disk that it could exceed."""
    return any(planned.disk_bytes for planned in plan.everything) or any(volume.limit_bytes for volume in plan.volumes)


class DiskPart(NamedTuple):
    """Says what a claim, or the rest of an Instance, holds and was promised. ``is_lent``: it lies on the guests' file system."""

    held_bytes: int
    promised_bytes: int
    is_lent: bool

    @property
    def within_bytes(self) -> int:
        return min(self.held_bytes, self.promised_bytes)


def parts_of(measured: Iterable[tuple[InstancePlan, Held]]) -> list[DiskPart]:
    """Returns the parts of these Instances, with a claim that several of them have only once. Pure."""
    parts = []
    claims = {}
    for plan, held in measured:
        held_bytes = held.disk_bytes if held.lent_bytes is None else held.lent_bytes
        parts.append(DiskPart(held_bytes, requested_bytes(plan), held.lent_bytes is not None))
        for volume in plan.volumes:
            if volume.name in held.claims:
                claims[volume.source] = DiskPart(held.claims[volume.name], volume.limit_bytes, volume.name in held.lent_claims)
    return [*parts, *claims.values()]


def requested_bytes(plan: InstancePlan) -> int:
    """Returns how much disk was promised to an Instance."""
    return sum(planned.disk_bytes or planned.disk_request_bytes for planned in plan.lasting)


def excess(plan: InstancePlan, held: Held) -> str:
    """Returns what holds more than it may, in words; empty when nothing does. Pure."""
    for planned in plan.everything:
        if 0 < planned.disk_bytes < held.containers.get(planned.name, 0):
            return f"container {planned.name} used more than its ephemeral-storage"
    for volume in plan.volumes:
        most_bytes = volume.limit_bytes * (QUOTA_EXCESS_FACTOR if volume.name in held.quota_claims else 1)
        if 0 < most_bytes < {**held.volumes, **held.memory, **held.claims}.get(volume.name, 0):
            return f"volume {volume.name} used more than its {'size' if volume.name in held.claims else 'sizeLimit'}"
    if 0 < plan.disk_bytes < held.disk_bytes:
        return "containers and volumes together used more than the containers' ephemeral-storage"
    return ""


def most_over(held: Iterable[tuple[ReplicaKey, InstancePlan, Held]], images: Mapping[ReplicaKey, int]) -> ReplicaKey | None:
    """Returns the Instance that holds most over its request, with its images, if that is enough to matter.

    An Instance that names no figure has requested nothing. Pure.
    """
    over = {key: use.disk_bytes + images.get(key, 0) - requested_bytes(plan) for key, plan, use in held}
    worst = max(over, key=lambda key: (over[key], key), default=None)
    return worst if worst is not None and over[worst] >= EVICTED_MIN_BYTES else None


async def image_shares(
    runtime: Runtime, plans: Mapping[ReplicaKey, InstancePlan], among: Collection[str] | None = None
) -> dict[ReplicaKey, int]:
    """Returns the bytes of each Instance's images, divided among all that use them.

    What was loaded by hand is the operator's own. With ``among``, only those images count.

    Raises VeilError.
    """
    shares = dict.fromkeys(plans, 0)
    for image in [image.name for image in await runtime.images() if image.pulled and (among is None or image.name in among)]:
        users = [key for key, plan in plans.items() if image in {full_name(planned.spec.image) for planned in plan.everything}]
        size_bytes = await runtime.image_bytes(image) if users else 0
        for key in users:
            shares[key] += size_bytes // len(users)
    return shares


async def measure(runtime: Runtime, plan: InstancePlan, logs: LogPaths, instance: str, folder: GuestFolder | None) -> Held:
    """Measures what an Instance holds. Takes a thread for as long as the volumes take to walk through. Raises VeilError."""
    containers = {}
    for planned in plan.everything:
        try:
            written = await runtime.written_bytes(planned.spec.id)
        except NotFound:
            written = 0
        containers[planned.name] = written
    return await asyncio.to_thread(_with_trees, containers, plan, logs, instance, folder)


def _with_trees(
    written: Mapping[str, int], plan: InstancePlan, logs: LogPaths, instance: str, folder: GuestFolder | None
) -> Held:
    empty_dirs = [volume for volume in plan.volumes if volume.kind is VolumeKind.EMPTY_DIR]
    claims = [volume for volume in plan.volumes if volume.kind is VolumeKind.CLAIM]
    layers = {name: tree_bytes(folder.container(name), inodes_count=True) if folder else 0 for name in written}
    volumes = {volume.name: tree_bytes(volume.source, inodes_count=True) for volume in empty_dirs if not volume.in_memory}
    lent = [volume for volume in claims if volume.is_lent_claim]
    return Held(
        containers={name: size + layers[name] + tree_bytes(logs.container(instance, name)) for name, size in written.items()},
        volumes=volumes,
        lent_bytes=sum(layers.values()) + sum(volumes.values()) if folder else None,
        lent_claims=frozenset(volume.name for volume in lent),
        quota_claims=frozenset(volume.name for volume in lent if os.path.isdir(volume.source) and has_limit(volume.source)),
        memory={volume.name: tree_bytes(volume.source, inodes_count=True) for volume in empty_dirs if volume.in_memory},
        claims={volume.name: tree_bytes(volume.source, inodes_count=True) for volume in claims},
    )
