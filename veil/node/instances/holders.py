"""Lists the holders that the gate has admitted, for all parts of a home node that give something to a replica's node.

The *gate* checks a node's proof that it holds a replica (:mod:`veil.secrecy.placement.gate.holders`).

An Instance's status also names a node, but only for people: it outlasts a restart, and a viewer copies it from a home node.
"""

import asyncio
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from typing import TypeVar

from veil.base.types import NamespaceId, Obj, ObjectId, PeerId, ReplicaKey
from veil.errors import NotFound
from veil.model.manifest.kubernetes.task_pools import is_task
from veil.model.rollout.instance import observed_of
from veil.model.rollout.surplus import counted
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.instances.location import leaf_of, replica_of
from veil.secrecy.placement.holder import Holder
from veil.secrecy.placement.log.leaves import hash_of

POLL_S = 0.1

Group = TypeVar("Group")
Item = TypeVar("Item")

Places = dict[ReplicaKey, tuple[Holder, InstanceStatus]]


class Holders:
    """Finds holders by replica, workload, namespace and node. A holder that answers is heard within ``patience_s``."""

    def __init__(self, patience_s: float) -> None:
        self._patience_s = patience_s
        self._by_workload: dict[ObjectId, Places] = {}
        self._by_leaf: dict[str, Holder] = {}
        self._runners: dict[NamespaceId, Counter[PeerId]] = {}
        self._workloads_of: dict[PeerId, Counter[ObjectId]] = {}
        self._tasks: dict[ObjectId, dict[ReplicaKey, tuple[str, InstanceStatus]]] = {}
        """The runs of tasks that have not ended, each with the leaf of its slot."""
        self._subscribers: list[Callable[[ObjectId], None]] = []

    def subscribe(self, callback: Callable[[ObjectId], None]) -> None:
        """Has ``callback`` (quick, raises nothing) called with a workload whenever its :meth:`places_of` change."""
        self._subscribers.append(callback)

    # what the gate says

    def put(self, holder: Holder, status: InstanceStatus) -> None:
        key = holder.key
        before = self._by_workload.get(key.object_id, {}).get(key)
        if before == (holder, status):
            return
        is_new = before is None or before[0].bound.leaf != holder.bound.leaf
        if is_new:
            self.remove(key)
        self._by_workload.setdefault(key.object_id, {})[key] = holder, status
        self._by_leaf[leaf_name(holder)] = holder
        if is_new:
            self._count(holder, 1)
        self._notify(key.object_id)

    def remove(self, key: ReplicaKey) -> None:
        places = self._by_workload.get(key.object_id, {})
        if key not in places:
            return
        holder, _ = places.pop(key)
        if not places:
            del self._by_workload[key.object_id]
        del self._by_leaf[leaf_name(holder)]
        self._count(holder, -1)
        self._notify(key.object_id)

    def note_task(self, run: Obj, exists: bool) -> None:
        """Notes that a task's Instance was written or removed. Its node counts as a holder while it holds the task's slot."""
        key = replica_of(run)
        status = run["status"]
        runs = self._tasks.pop(key.object_id, {})
        runs.pop(key, None)
        if exists and leaf_of(run) and not observed_of(run).has_ended:
            runs[key] = leaf_of(run), InstanceStatus(phase=status["phase"], ready=status["ready"])
        if runs:
            self._tasks[key.object_id] = runs
        self._notify(key.object_id)

    def _count(self, holder: Holder, step: int) -> None:
        _add(self._runners, holder.key.namespace_id, holder.peer, step)
        _add(self._workloads_of, holder.peer, holder.key.object_id, step)
        leaf = leaf_name(holder)
        for task, runs in self._tasks.items():
            if any(slot == leaf for slot, _ in runs.values()):
                self._notify(task)

    def _notify(self, workload: ObjectId) -> None:
        for callback in self._subscribers:
            callback(workload)

    # what other parts ask

    def status_of(self, holder: Holder) -> InstanceStatus | None:
        """Returns the holder's last status; None unless it is listed with this very claim."""
        place = self._by_workload.get(holder.key.object_id, {}).get(holder.key)
        return place[1] if place is not None and place[0].bound.leaf == holder.bound.leaf else None

    def find(self, instance: Obj) -> Holder | None:
        """Returns the holder of the place that the Instance shows: its own, or for a task its slot."""
        holder = self._by_leaf.get(leaf_of(instance))
        key = replica_of(instance)
        if holder is None or holder.key.namespace_id != key.namespace_id:
            return None
        return holder if holder.key == key or is_task(instance) else None

    async def require(self, instance: Obj) -> Holder:
        """Returns the Instance's holder. After a restart of this node it waits for the next renewal. Raises NotFound."""
        name = instance["metadata"]["name"]
        if "peer" not in (instance.get("status") or {}):
            raise NotFound(f"Pod {name} is not placed yet", hint="see `veil describe pod`")
        for _ in range(int(self._patience_s / POLL_S)):
            if (holder := self.find(instance)) is not None:
                return holder
            await asyncio.sleep(POLL_S)
        raise NotFound(f"no node proves that it holds Pod {name}", hint=f"ask `veil why {name}`")

    def places_of(self, workload: ObjectId) -> Places:
        """Returns holder and status of each replica of a workload, or of each run of a task."""
        runs = self._tasks.get(workload, {}).items()
        in_slots = {key: (self._by_leaf[slot], status) for key, (slot, status) in runs if slot in self._by_leaf}
        return self._by_workload.get(workload, {}) | in_slots

    def still_wanted(self, workload: ObjectId, generation: int, replicas: int) -> Places:
        """Returns :meth:`places_of` without the replicas that scaling or a finished rollout has ended.

        Their holders are listed for as long as they may take to stop.
        """
        places = self.places_of(workload)
        serving = {key: status.ready or status.phase == "Succeeded" for key, (_, status) in places.items()}
        return {key: places[key] for key in wanted_among(serving, generation, replicas)}

    def runners_of(self, namespace: NamespaceId) -> Iterable[PeerId]:
        """Returns the nodes that hold a replica of the namespace."""
        return self._runners.get(namespace, ())

    def held_by(self, peer: PeerId) -> Iterable[ObjectId]:
        """Returns the workloads of which ``peer`` holds a replica."""
        return self._workloads_of.get(peer, ())


def wanted_among(serving: Mapping[ReplicaKey, bool], generation: int, replicas: int) -> list[ReplicaKey]:
    """Returns the replicas of one workload that neither scaling nor a finished rollout has ended, given whether each serves."""
    numbers = counted(replicas, (key.replica for key in serving if key.generation == generation))
    present = [key for key in serving if key.generation == generation and key.replica in numbers]
    if sum(serving[key] for key in present) >= replicas:
        return present
    return present + [key for key in serving if key.generation < generation]


def leaf_name(holder: Holder) -> str:
    """Returns the holder's leaf as an Instance's status names it."""
    return hash_of(holder.bound.leaf).hex()


def _add(counters: dict[Group, Counter[Item]], group: Group, item: Item, step: int) -> None:
    """Changes a count, and keeps no zeros."""
    counter = counters.setdefault(group, Counter())
    counter[item] += step
    if not counter[item]:
        del counter[item]
    if not counter:
        del counters[group]
