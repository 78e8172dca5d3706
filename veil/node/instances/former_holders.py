"""A home node finds the *former holders*: nodes that the gate admits for a replica which has gone, or which had to go.

Such a node need not report the end. So the home node makes the controller's plan (:mod:`veil.rollout.plan`) from its Instances.
A replica that the plan removes has some time to begin stopping, and then its grace period. That verdict lapses if the plan wants
the replica again, because the coordinator may have been away. Only :mod:`veil.node.instances.ended_claims` are final.
"""

from collections.abc import Callable

from veil.kube_rules.selectors import dig
from veil.manifest.kubernetes.task_pools import is_task
from veil.node.instances.ended_claims import EndedClaims
from veil.node.instances.holders import Holders
from veil.node.instances.replicas import instances_of
from veil.objects import revisions
from veil.placement.holder import Holder
from veil.rollout.instance import desired_and_observed, desired_of
from veil.rollout.names import instance_name
from veil.rollout.plan import next_step
from veil.rollout.state import TERMINATING, Desired, Observed
from veil.store.names import object_of
from veil.store.objects import ObjectStore
from veil.types import Clock, Obj, ObjectId, ReplicaKey
from veil.wire.placement.rounds import InstanceStatus

PATIENCE_LEASES = 3
"""For how many leases a replica may run on after the plan has removed it: a new coordinator first listens for one."""

GRACE_MAX_S = 3600
"""The longest grace period that a template can have."""


class FormerHolders:
    """Judges the holders of the workloads for which ``is_home`` is true."""

    def __init__(
        self,
        store: ObjectStore,
        holders: Holders,
        ended: EndedClaims,
        clock: Clock,
        *,
        is_home: Callable[[ObjectId], bool],
        lease_s: float,
    ) -> None:
        self._store = store
        self._holders = holders
        self._ended = ended
        self._clock = clock
        self._is_home = is_home
        self._patience_s = PATIENCE_LEASES * lease_s
        self._going_since_s: dict[ReplicaKey, float] = {}

    def has(self, holder: Holder, status: InstanceStatus) -> bool:
        """True if ``holder``, which reports ``status``, must get nothing. One that is new here gets no time to stop."""
        key = holder.key
        if self._ended.has(holder.bound.leaf):
            return True
        if self._holders.has(holder) or not self._is_home(key.object_id):
            return False
        workload = next(iter(self._store.grouped("Workload", object_of).of(key.object_id)), None)
        if workload is None or _is_surely_wanted(desired_of(workload), key, status):
            return False
        self._note_rollout(workload)
        return self._ended.has(holder.bound.leaf) or bool(self._going(workload, {key: status}))

    def review(self) -> None:
        """Removes the holders whose time to stop is over, and notes the rollouts that have ended."""
        now_s = self._clock.monotonic_s()
        going_since_s = {}
        for workload in self._store.list("Workload"):
            if is_task(workload) or not self._is_home(object_of(workload)):
                continue
            desired = desired_of(workload)
            places = self._holders.places_of(object_of(workload))
            doubtful = {key: status for key, (_, status) in places.items() if not _is_surely_wanted(desired, key, status)}
            for key in self._going(workload, doubtful) if doubtful else ():
                going_since_s[key] = self._going_since_s.get(key, now_s)
                grace_s = self._grace_s(workload, key) if doubtful[key].phase == TERMINATING else 0
                if now_s - going_since_s[key] > self._patience_s + grace_s:
                    self._holders.remove(key)
            self._note_rollout(workload)
        self._going_since_s = going_since_s
        self._ended.forget_deleted()

    def _going(self, workload: Obj, statuses: dict[ReplicaKey, InstanceStatus]) -> list[ReplicaKey]:
        """Returns those of the replicas that are stopping, or that the plan removes. They need not have an Instance yet."""
        desired, observed = self._state_of(workload)
        by_name = {instance.name: instance for instance in observed}
        names = {key: instance_name(workload["metadata"]["name"], key.generation, key.replica) for key in statuses}
        for key, name in names.items():
            shown = by_name.get(name)
            if shown is None or not shown.is_placed or shown.phase != statuses[key].phase:
                by_name[name] = _as_reported(name, key, statuses[key])
        removed = set(next_step(desired, by_name.values()).remove)
        return [key for key, name in names.items() if name in removed or statuses[key].phase == TERMINATING]

    def _note_rollout(self, workload: Obj) -> None:
        """Ends the claims of earlier templates once all replicas of the present one serve, and no earlier one is left."""
        workload_id = object_of(workload)
        generation = desired_of(workload).generation
        if self._ended.rolled_out(workload_id) >= generation:
            return
        if any(key.generation < generation for key in self._holders.places_of(workload_id)):
            return
        desired, observed = self._state_of(workload)
        serving = sum(instance.available for instance in observed if instance.generation == generation)
        if serving >= desired.replicas > 0 and not desired.paused and not desired.partition:
            self._ended.note_rollout(workload_id, generation)

    def _state_of(self, workload: Obj) -> tuple[Desired, list[Observed]]:
        return desired_and_observed(workload, instances_of(self._store, object_of(workload)), self._clock.now_s())

    def _grace_s(self, workload: Obj, key: ReplicaKey) -> int:
        """Returns the grace period of the replica's template. A slot gets the longest, because its tasks have their own."""
        metadata = workload["metadata"]
        revision = self._store.find(revisions.KIND, metadata["namespace"], f"{metadata['name']}-{key.generation}")
        template = dig(revision, ["spec", "workload", "spec", "template"])
        grace_s = dig(template, ["terminationGracePeriodSeconds"])
        return min(grace_s, GRACE_MAX_S) if isinstance(grace_s, int) and not dig(template, ["taskPool"]) else GRACE_MAX_S


def _is_surely_wanted(desired: Desired, key: ReplicaKey, status: InstanceStatus) -> bool:
    """True if the workload asks for this very replica, or if the store has yet to show its template."""
    if key.generation != desired.generation:
        return key.generation > desired.generation
    is_idle = desired.is_over or (desired.ends and desired.paused)
    return key.replica < desired.replicas and (status.has_ended or not is_idle)


def _as_reported(name: str, key: ReplicaKey, status: InstanceStatus) -> Observed:
    return Observed(
        name=name,
        generation=key.generation,
        replica=key.replica,
        phase=status.phase,
        ready=status.ready,
        restarts=status.restarts,
        node="its holder",
        is_heard=True,
    )
