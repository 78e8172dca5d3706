"""Applies, scales and deletes workloads, as home nodes and the controller do."""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import Any

from msgspec import structs

from bench.day.cluster import Cluster
from bench.day.node import SETTINGS, THRESHOLD
from tests.unit.secrecy.placement.simulator import doubles
from veil.base.types import Figures, Generation, ObjectId, ReplicaKey
from veil.model.rollout.plan import next_step
from veil.model.rollout.state import Desired, Observed
from veil.model.store.rows import ObjectRow
from veil.model.wire.objects import encode_envelope, read_envelope
from veil.model.wire.steering import Steering
from veil.secrecy.placement.ports import WantedReplica
from veil.secrecy.placement.rules.ranking import shard_of

GENERATION = Generation(1)
"""No template changes."""


@dataclass(slots=True)
class Workload:
    """Holds one workload. ``kind`` is what the report counts it as."""

    kind: str
    size: Figures
    row: ObjectRow
    replicas: int = 0


class Workloads:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self.all: dict[ObjectId, Workload] = {}

    def apply(self, kind: str, replicas: int, size: Figures, *, namespace: str, policy: str) -> Workload:
        cluster, name = self._cluster, f"w{len(self.all)}"
        committee = [member.peer for member in cluster.members]
        made = doubles.Workload(name, replicas, size, committee, THRESHOLD, confidential=True, namespace=namespace, policy=policy)
        cluster.contents.update(made.blobs)
        row, demand = made.rows(block=cluster.chain.finality("latest"))
        if kind == "daemonset":
            row = _changed(row, anti_affinity=True, steering=Steering(every_node=True))
        cluster.chain.write(demand)
        workload = self.all[made.id] = Workload(kind, size, row)
        self.scale(workload, replicas, kind)
        return workload

    def scale(self, workload: Workload, replicas: int, cause: str) -> None:
        """Sets the count. With 0 the workload is deleted."""
        cluster, of, envelope = self._cluster, workload.row.object_id, read_envelope(workload.row.envelope)
        workload.row = _changed(workload.row, replicas=replicas) if replicas else replace(workload.row, deleting=True)
        cluster.chain.write(workload.row)
        numbers, ending = self._step(workload, replicas)
        cluster.replicas.want((WantedReplica(of, GENERATION, one, envelope.namespace, envelope.name) for one in numbers), cause)
        for key in (ReplicaKey(of, GENERATION, number) for number in ending):
            cluster.replicas.retire(key)
            if (holder := cluster.replicas.running.get(key)) is not None:
                cluster.wake(cluster.nodes[holder], SETTINGS.renew_s / 2)
        workload.replicas = replicas
        cluster.wanted_changed(shard_of(of))

    def _step(self, workload: Workload, count: int) -> tuple[Iterable[int], Iterable[int]]:
        """Returns the numbers that begin and those that end. A DaemonSet follows the real plan; others lose their highest."""
        if workload.kind != "daemonset":
            return range(workload.replicas, count), range(count, workload.replicas)
        replicas, of = self._cluster.replicas, workload.row.object_id
        runs = {key.replica: key in replicas.running for key in replicas.wanted[shard_of(of)] if key.object_id == of}
        there = [Observed(name=str(one), generation=GENERATION, replica=one, ready=runs[one], is_heard=True) for one in runs]
        step = next_step(Desired(generation=GENERATION, replicas=count, every_node=True), there)
        return [number for _, number in step.create], map(int, step.remove)


def _changed(row: ObjectRow, **changes: Any) -> ObjectRow:
    envelope = structs.replace(read_envelope(row.envelope), **changes)
    return replace(row, envelope=encode_envelope(envelope), generation=Generation(row.generation + 1))
