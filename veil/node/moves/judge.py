"""Gives replicas their *turns*, the permissions to leave a draining node, and keeps the status of PodDisruptionBudgets.

The acting home node decides, because only home nodes read budgets and labels, and a lie would harm their own workloads. Without
one, the coordinator applies the strategy alone. A replica counts as leaving once it has a turn, and also while its holder says
so without one. So a node that takes over needs no state, and the drains of older nodes count too.
"""

from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from veil.api.kubernetes.pods import labels_of_pod
from veil.api.kubernetes.revisions import hash_labels
from veil.base.types import Generation, NamespaceId, Obj, ObjectId, PeerId, ReplicaKey, namespace_of, rfc3339
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import ManifestInvalid
from veil.model.manifest.kubernetes import disruption_budgets
from veil.model.manifest.kubernetes.disruption_budgets import KIND, is_unshared
from veil.model.manifest.kubernetes.task_pools import is_pool, is_task
from veil.model.manifest.validation.validate import validate
from veil.model.manifest.values.conditions import conditions_of, new_condition
from veil.model.manifest.values.located import Located
from veil.model.rollout.disruptions import BudgetCount, CountedPod, budget_spares, count_budget, strategy_spares
from veil.model.rollout.instance import desired_of, observed_of, settled
from veil.model.rollout.state import RUNNING
from veil.model.store.envelopes import envelope_of
from veil.model.store.names import object_of
from veil.model.store.projection import Projection
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import KINDS, namespace_id
from veil.model.wire.placement.moves import MoveVerdict, TurnsAnswer, TurnsQuestion
from veil.model.wire.placement.rounds import Leaf
from veil.node.instances.location import replica_of
from veil.node.instances.replicas import instances_of
from veil.node.parts.core_parts import CoreParts
from veil.secrecy.objects import revisions


def anchored_budgets(projection: Projection, namespace: NamespaceId) -> dict[ObjectId, Generation]:
    """Returns the generation of each budget of the namespace. Every node sees these."""
    rows = (row for row in projection.objects(KINDS[KIND]) if namespace_of(row.object_id) == namespace and not row.deleting)
    return {row.object_id: row.generation for row in rows if envelope_of(row) is not None}


class _AskedTurns(NamedTuple):
    """Holds an admitted question. ``leaves`` has those of its replicas that the sender holds, and this node judges."""

    keys: list[ReplicaKey]
    leaves: dict[ReplicaKey, Leaf]
    is_acting: bool


class TurnJudge:
    """Answers draining nodes from the holders that this node's gate has admitted."""

    def __init__(self, node: CoreParts) -> None:
        self._state = node.state
        self._placement = node.replicas.placement
        self._clock = node.local.clock
        self._store = node.state.store
        self._holders = node.state.reports.holders
        self._peer = node.local.identity.peer_id
        self._granted_s: dict[Leaf, float] = {}
        """When each turn was last given. It counts for a lease, and the holder's status says the rest."""
        self.serve = CheckedHandler(self._check, self._answer)

    async def _check(self, sender: PeerId, payload: bytes) -> _AskedTurns:
        question = decode(payload, TurnsQuestion)
        keys = [
            ReplicaKey(ObjectId(workload_id), Generation(generation), replica)
            for workload_id, generation, replica in question.replicas
        ]
        is_acting = self._state.acting.of(question.namespace) == self._peer
        leaves = {}
        for key in keys:
            holder, _ = self._holders.places_of(key.object_id).get(key, (None, None))
            is_ours = key.namespace_id == question.namespace and (is_acting or self._placement.coordinates(key.object_id))
            if is_ours and holder is not None and holder.peer == sender and self._state.follower.caught_up:
                leaves[key] = holder.bound.leaf
        return _AskedTurns(keys, leaves, is_acting)

    async def _answer(self, request: _AskedTurns) -> bytes:
        keys, leaves, is_acting = request
        verdicts = self._give_turns(leaves, with_budgets=is_acting) if leaves else {}
        return encode(TurnsAnswer(tuple(verdicts.get(key, "Unjudged") for key in keys)))

    def _give_turns(self, leaves: dict[ReplicaKey, Leaf], *, with_budgets: bool) -> dict[ReplicaKey, MoveVerdict]:
        namespace = max(self._state.view.names(key.object_id)[0] for key in leaves)
        pods = self._pods(namespace)
        budgets = self._budgets(namespace) if with_budgets else []
        verdicts: dict[ReplicaKey, MoveVerdict] = {}
        for key in sorted(leaves.keys() & pods.keys()):
            before = pods[key]
            pods[key] = replace(pods[key], is_leaving=True)
            verdicts[key] = self._verdict(self._store.get("Workload", namespace, before.workload), key, pods, budgets)
            if verdicts[key] == "Granted":
                self._granted_s[leaves[key]] = self._clock.monotonic_s()
            else:
                self._granted_s.pop(leaves[key], None)
                pods[key] = before
        return verdicts

    def _verdict(
        self, workload: Obj, key: ReplicaKey, pods: dict[ReplicaKey, CountedPod], budgets: list[Obj] | None
    ) -> MoveVerdict:
        """Returns whether the replica may leave now, by the budgets and by its workload's strategy.

        The strategy binds only servers that get a successor: one that waits with its data would hold up the rest for good.
        """
        if budgets is None:
            return "BudgetUnknown"
        if not all(budget_spares(spec, pods[key], pods.values()) for spec in budgets):
            return "DisruptionBudget"
        desired = desired_of(workload)
        is_exempt = desired.ends or is_pool(workload) or self._state.viewpoint.steering(key.object_id).belongs_to_nodes
        return "Granted" if is_exempt or strategy_spares(desired, pods[key], pods.values()) else "ReplicasUnavailable"

    def _budgets(self, namespace: str) -> list[Obj] | None:
        """Returns the specs of the namespace's budgets; None while the chain has a budget that this node cannot read."""
        budgets = list(filter(_is_valid, self._store.list(KIND, namespace)))
        read = {object_of(budget): budget["metadata"]["generation"] for budget in budgets if not is_unshared(budget)}
        is_complete = anchored_budgets(self._state.projection, namespace_id(namespace)).items() <= read.items()
        return [budget["spec"] for budget in budgets] if is_complete else None

    def _pods(self, namespace: str) -> dict[ReplicaKey, CountedPod]:
        oldest_s = self._clock.monotonic_s() - self._placement.local.settings.lease_s
        self._granted_s = {leaf: at_s for leaf, at_s in self._granted_s.items() if at_s > oldest_s}
        pods: dict[ReplicaKey, CountedPod] = {}
        for workload in self._store.list("Workload", namespace):
            if not is_task(workload):
                with suppress(KeyError, TypeError, ValueError, AttributeError):  # another member's node may write any spec
                    pods |= self._pods_of(workload)
        return pods

    def _pods_of(self, workload: Obj) -> dict[ReplicaKey, CountedPod]:
        desired = desired_of(workload)
        pods = {}
        places = self._holders.still_wanted(object_of(workload), desired.generation, desired.replicas)
        for instance in instances_of(self._store, object_of(workload)):
            key = replica_of(instance)
            observed = observed_of(instance)
            revision = revisions.of_instance(self._store, instance)
            template = (revision["spec"]["workload"] if revision else workload)["spec"].get("template") or {}
            is_running = key in places and observed.phase == RUNNING
            hashed = hash_labels(revision, self._store) if revision else {}
            pods[key] = CountedPod(
                workload=workload["metadata"]["name"],
                replicas=desired.replicas,
                labels=hashed | labels_of_pod(instance, template, workload),
                is_running=is_running,
                is_ready=is_running and observed.ready,
                is_available=is_running and settled(workload, instance, self._clock.now_s()).ready,
                is_leaving=is_running and (places[key][0].bound.leaf in self._granted_s or self._placement.is_leaving(key)),
            )
        return pods

    async def sync_statuses(self) -> None:
        """Writes the status of each budget of which this node is a home node. Level-triggered."""
        for namespace in self._store.namespaces(KIND):
            if self._peer in self._state.view.access.homes(namespace_id(namespace)):
                pods = self._pods(namespace).values()
                for budget in filter(_is_valid, self._store.list(KIND, namespace)):
                    status = _status_of(budget, count_budget(budget["spec"], pods), rfc3339(self._clock.now_s()))
                    if status != budget.get("status"):
                        self._store.put({**budget, "status": status})


def _status_of(budget: Obj, count: BudgetCount, now: str) -> Obj:
    reason = "SufficientPods" if count.allowed else "InsufficientPods"
    return {
        "observedGeneration": budget["metadata"].get("generation", 0),
        "expectedPods": count.expected,
        "currentHealthy": count.healthy,
        "desiredHealthy": count.desired,
        "disruptionsAllowed": count.allowed,
        "conditions": [new_condition("DisruptionAllowed", count.allowed > 0, reason, "", before=conditions_of(budget), now=now)],
    }


def _is_valid(budget: Obj) -> bool:
    """True if the budget's spec is valid. The node that sealed it may not have checked it."""
    try:
        validate(Located(disruption_budgets.ours({"kind": KIND, "metadata": {"name": "budget"}, "spec": budget.get("spec")})))
    except ManifestInvalid:
        return False
    return True
