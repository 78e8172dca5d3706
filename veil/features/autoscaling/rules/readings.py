"""Turns a workload's Instances, and what their nodes report, into what each replica uses.

A node's own figure for CPU covers about a second, which says little of a load. So CPU time is compared between two looks, and a
replica has no such figure at the first.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime

from veil.base.types import Obj
from veil.model.rollout.instance import observed_of
from veil.model.rollout.state import TERMINATING
from veil.model.rollout.surplus import counted
from veil.model.wire.peers.use import InstanceUse

WARMING_S = 300.0
"""For so long after its start, a replica's use of CPU counts only if it was ready throughout: starting is no load."""

FIRST_READINESS_S = 30.0
"""A replica that has been unready since so soon after its start has never been ready. Both figures are Kubernetes' defaults."""

NODE_LOST = "NodeLost"
"""An Instance has this reason while its node is silent. It may be running, and busy."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplicaLoad:
    """Holds what one replica uses: milli-cores and bytes, by resource and container. What is not known is left out."""

    use: Mapping[str, Mapping[str, int]] = field(default_factory=dict)
    is_pending: bool = False
    """True if it is known not to run yet."""
    is_warming: bool = False
    """True if it is still starting, so its use of CPU does not count."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CpuCount:
    """Holds the CPU time of an Instance's containers at one look."""

    at_s: float
    life: tuple[object, ...]
    """Counts of two looks can be compared only if this is the same: a restart begins at 0."""
    was_ready: bool
    cpu_ms: Mapping[str, int]


def counts_of(instances: Iterable[Obj], used: Mapping[str, InstanceUse], now_s: float) -> dict[str, CpuCount]:
    """Returns the CPU times that the next look compares with. The result and ``used`` are keyed by the Instances' names."""
    return {
        name: CpuCount(
            at_s=now_s,
            life=_life(instance),
            was_ready=observed_of(instance).ready,
            cpu_ms={container.name: container.cpu_ms for container in used[name].containers},
        )
        for instance in instances
        if (name := instance["metadata"]["name"]) in used
    }


def loads_of(
    replicas: int, instances: Iterable[Obj], used: Mapping[str, InstanceUse], before: Mapping[str, CpuCount], now_s: float
) -> list[ReplicaLoad]:
    """Returns the load of each Instance that has not ended, and an unknown load for each replica without an Instance here."""
    lasting = _lasting(replicas, instances)
    unknown_count = replicas - len({instance["spec"]["replica"] for instance in lasting})
    loads = [_load(instance, used.get(name := instance["metadata"]["name"]), before.get(name), now_s) for instance in lasting]
    return loads + [ReplicaLoad()] * unknown_count


def waiting_of(replicas: int, instances: Iterable[Obj]) -> int:
    """Returns how many of the ``replicas`` have no Instance on a node, of any template."""
    return replicas - len(
        {instance["spec"]["replica"] for instance in _lasting(replicas, instances) if observed_of(instance).node}
    )


def _lasting(replicas: int, instances: Iterable[Obj]) -> list[Obj]:
    ended = (TERMINATING, "Failed", "Succeeded")
    lasting = [instance for instance in instances if observed_of(instance).phase not in ended]
    numbers = counted(replicas, (instance["spec"]["replica"] for instance in lasting))
    return [instance for instance in lasting if instance["spec"]["replica"] in numbers]


def _life(instance: Obj) -> tuple[object, ...]:
    status = instance.get("status") or {}
    return status.get("peer"), status.get("restarts")


def _load(instance: Obj, use: InstanceUse | None, before: CpuCount | None, now_s: float) -> ReplicaLoad:
    status = instance.get("status") or {}
    if status.get("phase") != "Running":
        return ReplicaLoad(is_pending=bool(status) and status.get("reason") != NODE_LOST)
    if before is not None and (before.life != _life(instance) or before.at_s >= now_s):
        before = None
    cpu = {}
    memory = {}
    for container in use.containers if use else ():
        memory[container.name] = container.memory_bytes
        if not container.cpu_ms:  # a Kubernetes cluster reports an average, and no CPU time
            cpu[container.name] = container.cpu_milli
        elif before is not None and 0 <= (earlier_ms := before.cpu_ms.get(container.name, -1)) <= container.cpu_ms:
            cpu[container.name] = round((container.cpu_ms - earlier_ms) / (now_s - before.at_s))
    return ReplicaLoad(use={"cpu": cpu, "memory": memory}, is_warming=_is_warming(status, before, now_s))


def _is_warming(status: Obj, before: CpuCount | None, now_s: float) -> bool:
    started_s = _seconds(status.get("startedAt"), now_s)
    if now_s < started_s + WARMING_S:
        return not status.get("ready") or (before is not None and not before.was_ready)
    since = next(
        (condition.get("lastTransitionTime") for condition in status.get("conditions", ()) if condition["type"] == "Ready"), None
    )
    return not status.get("ready") and _seconds(since, started_s) < started_s + FIRST_READINESS_S


def _seconds(timestamp: str | None, otherwise_s: float) -> float:
    return datetime.fromisoformat(timestamp).timestamp() if timestamp else otherwise_s
