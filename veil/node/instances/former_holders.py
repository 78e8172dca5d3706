"""A home node finds the *former holders*: nodes that the gate admits for a replica which has gone, or which had to go.

Such a node need not report the end. So the home node makes the controller's plan (:mod:`veil.model.rollout.plan`) from its
Instances. A replica that the plan removes has some time to begin stopping, and then its grace period. That verdict lapses if the
plan wants the replica again, because the coordinator may have been away. Only :mod:`veil.node.instances.ended_claims` are final.
"""

import sys
from collections.abc import Callable, Collection, Container, Mapping
from dataclasses import replace

from veil.base.bounded_dict import BoundedDict
from veil.base.types import Clock, Obj, ObjectId, ReplicaKey
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.kubernetes.task_pools import is_task
from veil.model.rollout.instance import desired_and_observed, desired_of, observed_of
from veil.model.rollout.names import instance_name
from veil.model.rollout.plan import next_step
from veil.model.rollout.state import TERMINATING, Desired, Observed
from veil.model.store.names import object_of
from veil.model.store.objects import ObjectStore
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.instances.changes import Among
from veil.node.instances.ended_claims import EndedClaims
from veil.node.instances.holders import Holders, leaf_name
from veil.node.instances.location import leaf_of
from veil.node.instances.replicas import instances_of, placed_instances, stored_workloads
from veil.secrecy.objects import revisions
from veil.secrecy.placement.holder import Holder
from veil.secrecy.placement.log.bindings import rank_of

PATIENCE_LEASES = 3
"""For how many leases a replica may run on after the plan has removed it: a new coordinator first listens for one."""

GRACE_MAX_S = 3600
"""The longest grace period that a template can have."""

SUSPECTS_MAX = 16_384
"""How many suspect claims a node remembers."""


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
        self._rolled_out_since_s: dict[tuple[ObjectId, int], float] = {}
        self._suspects = BoundedDict[str, None](SUSPECTS_MAX)
        """The leaves that were outside, or not ready at this node's start. They go first, until they are wanted beyond doubt."""
        for instance in filter(leaf_of, placed_instances(store)):
            if not observed_of(instance).ready:
                self._suspects[leaf_of(instance)] = None
        self._before_restart = set(map(leaf_of, placed_instances(store)))
        """The leaves that this node showed at its start, until their nodes have reported."""
        self._unsettled: set[ObjectId] = set()
        """The workloads whose holders have changed since the last review, and those for which time alone can bring a verdict."""
        holders.subscribe(self._unsettled.add)

    def has(self, holder: Holder, status: InstanceStatus) -> bool:
        """True if ``holder``, which reports ``status``, must get nothing. One that is new here gets no time to stop."""
        key = holder.key
        if self._ended.has(holder.bound.leaf):
            return True
        if not self._is_new(holder, status) or not self._is_home(key.object_id):
            return False
        workload = next(iter(self._store.grouped("Workload", object_of).of(key.object_id)), None)
        if workload is None or self._is_successor(holder, desired_of(workload)):
            return False
        is_former = bool(self._going(workload, {key: status}, first_to_go={key}))
        if is_former:
            self._suspects[leaf_name(holder)] = None
        return is_former

    def _is_successor(self, holder: Holder, desired: Desired) -> bool:
        """True if the replica's number is wanted, and it was placed after all those with numbers beyond the count."""
        key = holder.key
        if key.generation != desired.generation or key.replica >= desired.replicas or desired.goes_by_number:
            return False
        ranks = []
        for other, (other_holder, _) in self._holders.places_of(key.object_id).items():
            if other.generation == key.generation and other.replica >= desired.replicas:
                ranks.append(rank_of(other_holder.bound))
        return bool(ranks) and rank_of(holder.bound) > max(ranks) and leaf_name(holder) not in self._suspects

    def _is_new(self, holder: Holder, status: InstanceStatus) -> bool:
        """True if the holder was not listed, or takes the end of its work back."""
        before = self._holders.status_of(holder)
        if before is not None:
            return before.has_ended and not status.has_ended
        leaf = leaf_name(holder)
        was_shown = leaf in self._before_restart
        self._before_restart.discard(leaf)
        return not was_shown

    def review(self, changed: Among = None) -> None:
        """Removes the holders whose time to stop is over, and notes the rollouts that have ended."""
        workloads = stored_workloads(self._store, None if changed is None else sorted(self._unsettled.union(changed)))
        self._unsettled.clear()
        now_s = self._clock.monotonic_s()
        going_since_s = {}
        rolled_out_since_s = {}
        for workload in workloads:
            workload_id = object_of(workload)
            if is_task(workload) or not self._is_home(workload_id):
                continue
            places = self._holders.places_of(workload_id)
            statuses = {key: status for key, (_, status) in places.items()}
            doubtful = self._doubtful(workload, statuses)
            desired = desired_of(workload)
            generation = desired.generation
            is_rolling_out = desired.replicas > 0 and self._ended.rolled_out(workload_id) < generation
            if doubtful or is_rolling_out:
                self._unsettled.add(workload_id)
            for key in places.keys() - doubtful if self._suspects else ():
                self._suspects.pop(leaf_name(places[key][0]), None)
            for key in self._going(workload, statuses, first_to_go=self._going_since_s):
                going_since_s[key] = self._going_since_s.get(key, now_s)
                grace_s = self._grace_s(workload, key) if statuses[key].phase == TERMINATING else 0
                if now_s - going_since_s[key] > self._patience_s + grace_s:
                    self._suspects[leaf_name(places[key][0])] = None
                    self._holders.remove(key)
            if is_rolling_out and self._is_rolled_out(workload):
                since_s = self._rolled_out_since_s.get((workload_id, generation), now_s)
                rolled_out_since_s[workload_id, generation] = since_s
                has_old = any(key.generation < generation for key in self._holders.places_of(workload_id))
                if now_s - since_s > self._patience_s and not has_old:
                    self._ended.note_rollout(workload_id, generation)
        self._going_since_s = going_since_s
        self._rolled_out_since_s = rolled_out_since_s
        self._ended.forget_deleted(changed)

    def _going(
        self, workload: Obj, statuses: Mapping[ReplicaKey, InstanceStatus], *, first_to_go: Container[ReplicaKey]
    ) -> list[ReplicaKey]:
        """Returns those of the replicas that have to go. They need not have an Instance yet.

        Where the plan has a choice it takes the suspects, and then those ``first_to_go``. So their nodes cannot turn
        it by reporting good health.
        """
        doubtful = self._doubtful(workload, statuses)
        if not doubtful:
            return []
        desired, observed = self._state_of(workload)
        by_name = {instance.name: instance for instance in observed}
        names = {key: instance_name(workload["metadata"]["name"], key.generation, key.replica) for key in doubtful}
        for key, name in names.items():
            if key in first_to_go and statuses[key].phase != TERMINATING:
                by_name[name] = _as_worst(name, key, statuses[key])
        for instance in instances_of(self._store, object_of(workload)):
            shown = by_name[instance["metadata"]["name"]]
            if leaf_of(instance) in self._suspects and shown.phase != TERMINATING and not shown.has_ended:
                by_name[shown.name] = replace(shown, phase="", ready=False, restarts=2 * sys.maxsize)
        removed = set(next_step(desired, by_name.values()).remove)
        placed = {instance.replica for instance in observed if instance.generation == desired.generation and instance.is_placed}
        going = []
        for key, name in names.items():
            if statuses[key].phase == TERMINATING or (name in removed and not _awaits_successor(desired, key, placed)):
                going.append(key)
        return going

    def _doubtful(self, workload: Obj, statuses: Mapping[ReplicaKey, InstanceStatus]) -> list[ReplicaKey]:
        """Returns those of the replicas that the plan might remove. Most workloads have none, and so need no plan."""
        desired = desired_of(workload)
        held = self._holders.places_of(object_of(workload))
        has_higher = any(key.replica >= desired.replicas and key.generation == desired.generation for key in held)
        return [key for key, status in statuses.items() if _may_go(desired, key, status, any_number=has_higher)]

    def _is_rolled_out(self, workload: Obj) -> bool:
        """True if all replicas of the present template serve, and nothing keeps an earlier one."""
        desired, observed = self._state_of(workload)
        serving = sum(instance.available for instance in observed if instance.generation == desired.generation)
        return serving >= desired.replicas > 0 and not desired.paused and not desired.partition

    def _state_of(self, workload: Obj) -> tuple[Desired, list[Observed]]:
        return desired_and_observed(workload, instances_of(self._store, object_of(workload)), self._clock.now_s())

    def _grace_s(self, workload: Obj, key: ReplicaKey) -> int:
        """Returns the grace period of the replica's template. A slot gets the longest, because its tasks have their own."""
        metadata = workload["metadata"]
        revision = self._store.find(revisions.KIND, metadata["namespace"], f"{metadata['name']}-{key.generation}")
        template = dig(revision, ["spec", "workload", "spec", "template"])
        grace_s = dig(template, ["terminationGracePeriodSeconds"])
        return min(grace_s, GRACE_MAX_S) if isinstance(grace_s, int) and not dig(template, ["taskPool"]) else GRACE_MAX_S


def _may_go(desired: Desired, key: ReplicaKey, status: InstanceStatus, *, any_number: bool) -> bool:
    """True if the plan might remove the replica. With ``any_number``, scaling may have kept a higher number in its place."""
    if key.generation != desired.generation:
        return key.generation < desired.generation
    is_idle = desired.is_over or (desired.ends and desired.paused)
    return key.replica >= desired.replicas or (any_number and not desired.goes_by_number) or (is_idle and not status.has_ended)


def _awaits_successor(desired: Desired, key: ReplicaKey, placed: Collection[int]) -> bool:
    """True for an old replica of a rollout that has not begun for it. It has to serve on while no coordinator acts."""
    if key.generation == desired.generation or desired.is_over or not desired.replicas:
        return False
    return key.replica < desired.replicas and key.replica not in placed if desired.ordered else not placed


def _as_worst(name: str, key: ReplicaKey, status: InstanceStatus) -> Observed:
    """Returns the replica as one that has a node, and fares worse than any other."""
    phase = status.phase if status.has_ended else ""
    return Observed(name=name, generation=key.generation, replica=key.replica, phase=phase, restarts=sys.maxsize, node=name)
