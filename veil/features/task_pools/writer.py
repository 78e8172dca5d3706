"""Wraps the chain's writer: a Pod or a Job that a pool can run goes into the journal instead."""

import msgspec

from veil.api.ports import ObjectWriter
from veil.base.types import ALIAS, Obj, rfc3339
from veil.cluster.channel.remarks import remark
from veil.errors import FieldError, Forbidden, ManifestInvalid
from veil.features.task_pools.matching import Shape, obstacle, selects
from veil.features.task_pools.records import name_of
from veil.features.task_pools.runs import new_metadata
from veil.features.task_pools.scheduler import TaskScheduler
from veil.model.manifest.kubernetes.once import is_once
from veil.model.manifest.kubernetes.pods import is_bare
from veil.model.manifest.kubernetes.task_pools import POOL, is_task
from veil.model.manifest.schemas import API_VERSION
from veil.model.rollout.instance import desired_of
from veil.model.rollout.names import RUNS_ON, TEMPLATE_GENERATION
from veil.model.wire.codec import sha256
from veil.model.wire.compatibility import TASK_POOLS, ReleaseFeature, least_version_hint
from veil.model.wire.peers.tasks import GENERATIONS
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.metadata.finalizers import client_finalizers, deletion_grace_s, finalizers_of
from veil.secrecy.objects.metadata.notes import ObjectNotes, notes_of, with_notes

PODS_MAX = 10_000
"""How many pods the tasks of one namespace may have or ask for, with the finished ones."""

_CHANGEABLE = ("paused", "parallelism", "ttlSecondsAfterFinished")


class TaskWriter:
    """Implements :class:`veil.api.ports.ObjectWriter` on top of ``writer``."""

    def __init__(self, writer: ObjectWriter, tasks: TaskScheduler) -> None:
        self._writer = writer
        self._tasks = tasks
        self._node = tasks.node
        self._records = tasks.records
        self.undelete = writer.undelete
        self.cordon = writer.cordon

    def seals_by_default(self) -> bool:
        return self._writer.seals_by_default()

    def hides_names(self, namespace: str) -> bool:
        return self._writer.hides_names(namespace)

    def public_name(self, kind: str, namespace: str, name: str) -> str:
        return self._writer.public_name(kind, namespace, name)

    def has(self, feature: ReleaseFeature) -> bool:
        return self._writer.has(feature)

    def check(self, wanted: Admitted, live: Obj | None) -> None:
        if not self._pool_for(wanted, live):
            self._writer.check(wanted, live)

    async def preview(self, wanted: Admitted, live: Obj | None, assumed_names: str = "") -> Obj | None:
        return None if self._pool_for(wanted, live) else await self._writer.preview(wanted, live, assumed_names)

    async def apply(self, wanted: Admitted, live: Obj | None) -> Obj:
        if not (pool := self._pool_for(wanted, live)):
            return await self._writer.apply(wanted, live)
        task = live or self._new_task(wanted, pool)
        metadata = task["metadata"] | {"labels": wanted.parts.labels, "generation": task["metadata"]["generation"] + 1}
        metadata = {name: value for name, value in metadata.items() if value != {}}
        return self._write(task | {"metadata": metadata, "spec": wanted.spec}, wanted.parts.notes)

    async def annotate(self, live: Obj, notes: ObjectNotes, *, insists: bool = False) -> Obj:
        return self._write(live, notes) if is_task(live) else await self._writer.annotate(live, notes, insists=insists)

    async def defer(self, obj: Obj, cascade: str, grace_s: int | None = None) -> Obj | None:
        if not is_task(obj):
            return await self._writer.defer(obj, cascade, grace_s)
        if not client_finalizers(finalizers_of(obj)) and not is_once(obj):
            return None
        marks: Obj = {"deletionTimestamp": rfc3339(self._node.clock.now_s()), "deletionGracePeriodSeconds": 0}
        if is_once(obj):
            marks = marks | obj["metadata"] | {"deletionGracePeriodSeconds": deletion_grace_s(obj, grace_s)}
        if is_once(obj) or not is_bare(obj["spec"]) or desired_of(obj).is_over:
            marks["annotations"] = obj["metadata"]["annotations"] | {RUNS_ON: "true"}
        return self._write(obj | {"metadata": obj["metadata"] | marks}, None)

    async def delete(self, obj: Obj) -> bool:
        if not is_task(obj):
            return await self._writer.delete(obj)
        self._records.remove(obj)
        return True

    async def release(self, obj: Obj) -> None:
        await (self.delete(obj) if is_task(obj) else self._writer.release(obj))

    def _new_task(self, wanted: Admitted, pool: str) -> Obj:
        parts = wanted.parts
        random = self._node.random
        generation = GENERATIONS[int.from_bytes(random.bytes(8)) % len(GENERATIONS)]
        metadata = {
            "namespace": parts.namespace,
            "name": parts.name,
            "generation": 0,
            **new_metadata(random, self._node.clock.now_s()),
        }
        metadata["annotations"] = {TEMPLATE_GENERATION: str(generation)}
        if (alias := self._node.public_name(parts.namespace, parts.name)) != parts.name:
            metadata["annotations"][ALIAS] = alias
        status = {POOL: {"name": pool, "namespaceUID": self._node.namespace_uid(parts.namespace)}}
        return {"apiVersion": API_VERSION, "kind": "Workload", "metadata": metadata, "status": status}

    def _write(self, task: Obj, notes: ObjectNotes | None) -> Obj:
        if notes is not None:
            if notes.references and notes.references != notes_of(task).references:
                remark("metadata.ownerReferences: no owner deletes a task of a pool, so it stays until you delete it")
            task = task | {"metadata": with_notes(task["metadata"], notes, sha256(msgspec.json.encode(notes)))}
        self._records.write([task])
        self._tasks.lifecycle.step()  # its pods are listed from now on
        return self._records.find(name_of(task)) or task

    def _pool_for(self, wanted: Admitted, live: Obj | None) -> str:
        """Returns the pool that runs the object; empty if the chain is to have it. Raises ManifestInvalid, Forbidden."""
        parts = wanted.parts
        spec = wanted.spec
        if parts.kind != "Workload":
            return ""
        if POOL in spec["template"] and not self._node.has_pools():
            hint = least_version_hint(TASK_POOLS.version)
            raise Forbidden("older nodes of this cluster cannot hold the slots of a TaskPool", hint=hint)
        if live is not None:
            return _unchanged_pool(live, spec) if is_task(live) else ""
        shapes = {
            workload["metadata"]["name"]: Shape.from_spec(workload["spec"])
            for workload in self._tasks.queues.pools(parts.namespace)
        }
        obstacles = {name: self._obstacle(shape, wanted) for name, shape in shapes.items() if selects(shape, parts.labels, spec)}
        pool = next((name for name, why in obstacles.items() if not why), "")
        for name, why in obstacles.items() if not pool else ():
            remark(f"{parts.name} gets a placement of its own, not a slot of the TaskPool {name}: {why}")
        if pool and self._tasks.pods_in(parts.namespace) + max(1, parts.replicas) > PODS_MAX:
            hint = "delete finished Pods and Jobs, or set ttlSecondsAfterFinished"
            raise Forbidden(f"exceeded quota: the tasks of a namespace have at most PODS_MAX={PODS_MAX} pods", hint=hint)
        return pool

    def _obstacle(self, pool: Shape, wanted: Admitted) -> str:
        parts = wanted.parts
        if not self._node.acts(parts.namespace):
            return "only the first node in the namespace's homePeers runs tasks, if its operator may write workloads there"
        if parts.notes is not None and parts.notes.owners:
            return "it has an owner, whose deletion every home node has to follow"
        assert parts.resources is not None
        return obstacle(pool, Shape(wanted.spec, parts.resources.total()), self._tasks.queues.namespace(parts.namespace))


def _unchanged_pool(task: Obj, spec: Obj) -> str:
    """Returns the task's pool. Raises ManifestInvalid if ``spec`` would run something else."""
    if any(spec.get(name) != task["spec"].get(name) for name in (*spec, *task["spec"]) if name not in _CHANGEABLE):
        raise ManifestInvalid([FieldError("spec", "what a task of a pool runs is immutable: delete it, and create it again")])
    return str(task["status"][POOL]["name"])
