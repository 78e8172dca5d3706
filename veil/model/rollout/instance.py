"""Turns objects as the API serves them into the values that the plan works on."""

from collections.abc import Iterable
from dataclasses import replace
from datetime import datetime

from veil.base.types import Obj, metadata_of, public_name
from veil.model.manifest.ending import RECORD, ended, is_to_end
from veil.model.manifest.kubernetes.once import is_once
from veil.model.manifest.kubernetes.pods import is_bare
from veil.model.manifest.values.conditions import find_condition
from veil.model.manifest.withheld import withheld_from
from veil.model.rollout.names import RUNS_ON, TEMPLATE_GENERATION, TO_END, instance_labels, instance_name
from veil.model.rollout.pod_identity import ONCE, SINGLE_POD
from veil.model.rollout.state import TERMINATING, Desired, Observed
from veil.model.rollout.strategy import Strategy, StrategyType, strategy_of

PORT_TAKEN = "PortTaken"
"""An Instance has this reason when another one on its node publishes its port."""

LISTENING = "Listening"
SCALED_DOWN = "ScaledDown"
"""These two reasons repeat those of :mod:`veil.secrecy.placement.reasons`."""

API_VERSION = "veil.dev/v1alpha1"

STOPPED = "veil.dev/stopped"
"""This finalizer keeps an Instance's object until nothing of it runs. It is set where the successor must wait for that."""

ALL_AT_ONCE = Strategy(type=StrategyType.RECREATE)
"""The strategy of a group. Its coordinator places no replica before it is asked for all, so a rolling update would never end."""

PLAN_HEADER = "Veil-Plan-Only"
"""A watch with this header is sent only the changes for which :func:`can_change_plan` is true."""


def can_change_plan(before: Obj, after: Obj) -> bool:
    """False if a Workload or an Instance has changed only in parts of its status that no plan reads."""
    if after["kind"] == "Instance":
        return _instance_plan_inputs(before) != _instance_plan_inputs(after)
    return after["kind"] != "Workload" or _workload_plan_inputs(before) != _workload_plan_inputs(after)


def _instance_plan_inputs(instance: Obj) -> tuple[object, Observed]:
    """Returns the parts of an Instance whose change can start a step of the plan.

    Restarts, and the phases before an Instance's end, are left out: they only decide which Instances a step removes.
    """
    observed = replace(observed_of(instance), restarts=0)
    return instance["metadata"].get("uid"), observed if observed.has_ended or observed.phase == TERMINATING else replace(
        observed, phase=""
    )


def _workload_plan_inputs(workload: Obj) -> tuple[object, ...]:
    """Returns all that :func:`desired_of` reads, unparsed: whatever a writer has put there, this raises nothing."""
    return workload["metadata"] | {"resourceVersion": ""}, workload.get("spec"), (workload.get("status") or {}).get(RECORD)


def template_generation(workload: Obj) -> int:
    """Returns the generation of the template, as the API annotates it. Without that annotation it is the object's own, or 1."""
    metadata = metadata_of(workload)
    return int((metadata.get("annotations") or {}).get(TEMPLATE_GENERATION) or metadata.get("generation", 1))


def desired_of(workload: Obj) -> Desired:
    """Returns what a Workload asks for. That is no replicas once its deletion stops it."""
    metadata = metadata_of(workload)
    spec = workload.get("spec", {})
    generation = template_generation(workload)
    stops = bool(metadata.get("deletionTimestamp")) and RUNS_ON not in (metadata.get("annotations") or {})
    replicas = 0 if stops else int(spec.get("replicas", 1))
    record = ended(workload)
    desired = Desired(
        generation=generation,
        replicas=replicas,
        strategy=strategy_of(spec),
        knows_strategy="strategy" not in withheld_from(workload),
        ends=is_to_end(spec) or TO_END in (metadata.get("annotations") or {}),
        paused=bool(spec.get("paused")) and not stops,
        parallelism=spec.get("parallelism"),
        ordered=bool(spec.get("ordered")),
        parallel=bool(spec.get("parallel")),
        partition=int(spec.get("partition", 0)),
        is_over=record is not None and record.covers(generation, replicas),
        is_placed_by_number=bool(spec.get("together")),
        every_node=bool(spec.get("everyNode")),
    )
    if spec.get("trial"):
        return Desired(generation=desired.generation, replicas=replicas, strategy=ALL_AT_ONCE, is_placed_by_number=True)
    return replace(desired, strategy=ALL_AT_ONCE, ordered=False) if spec.get("together") else desired


def desired_and_observed(workload: Obj, instances: Iterable[Obj], now_s: float) -> tuple[Desired, list[Observed]]:
    """Returns the desired and the observed state. An Instance counts as ready once it has been ready for ``minReadySeconds``."""
    return desired_of(workload), [settled(workload, instance, now_s) for instance in instances]


def settled(workload: Obj, instance: Obj, now_s: float) -> Observed:
    """Returns an Instance as the plan sees it: it counts as ready once it has been ready for ``minReadySeconds``."""
    observed = observed_of(instance)
    return replace(observed, ready=False) if observed.ready and settles_s(workload, instance) > now_s else observed


def settles_s(workload: Obj, instance: Obj) -> float:
    """Returns when a ready Instance will have been ready for ``minReadySeconds``; 0 if it is not ready or that is not set."""
    min_ready_s = int((workload.get("spec") or {}).get("minReadySeconds", 0))
    return _ready_since_s(instance) + min_ready_s if min_ready_s and observed_of(instance).ready else 0.0


def _ready_since_s(instance: Obj) -> float:
    """Returns since when an Instance is ready; 0 where no condition says so."""
    since = find_condition(instance, "Ready").get("lastTransitionTime")
    return datetime.fromisoformat(since).timestamp() if since else 0.0


def _successor_must_wait(workload: Obj) -> bool:
    """True if an old Instance must stop before its successor starts, or if the strategy is withheld and may say so."""
    spec = workload.get("spec", {})
    may_recreate = strategy_of(spec).type is StrategyType.RECREATE or "strategy" in withheld_from(workload)
    return bool(spec.get("ordered") or spec.get("together")) or may_recreate


def observed_of(instance: Obj) -> Observed:
    """Returns an Instance as the plan sees it; one that is being deleted is Terminating whatever its last report said."""
    metadata = metadata_of(instance)
    spec = instance["spec"]
    status = instance.get("status") or {}
    return Observed(
        name=metadata["name"],
        generation=int(spec["generation"]),
        replica=int(spec["replica"]),
        phase=TERMINATING if metadata.get("deletionTimestamp") else str(status.get("phase", "")),
        ready=bool(status.get("ready", False)),
        node=str(status.get("node", "")),
        waits_for_port=status.get("reason") == PORT_TAKEN,
        restarts=int(status.get("restarts", 0)),
        is_heard=bool(status.get("phase")) and status.get("reason") != LISTENING,
        has_to_leave=status.get("reason") == SCALED_DOWN,
    )


def new_instance(workload: Obj, generation: int, replica: int) -> Obj:
    """Returns the Instance object of a replica of a template generation, without status."""
    metadata = metadata_of(workload)
    name = metadata["name"]
    owner = {"apiVersion": API_VERSION, "kind": "Workload", "name": name, "uid": metadata.get("uid", ""), "controller": True}
    alias = {"alias": public_name(workload)} if public_name(workload) != name else {}
    annotations = {SINGLE_POD: owner["uid"]} | ({ONCE: "true"} if is_once(workload) else {})
    return {
        "apiVersion": API_VERSION,
        "kind": "Instance",
        "metadata": {
            "name": instance_name(name, generation, replica),
            "namespace": metadata["namespace"],
            "labels": {**metadata.get("labels", {}), **instance_labels(name, generation, replica)},
            "ownerReferences": [owner],
            **({"annotations": annotations} if is_bare(workload.get("spec", {})) else {}),
            **({"finalizers": [STOPPED]} if _successor_must_wait(workload) else {}),
        },
        "spec": {"workload": name, "generation": generation, "replica": replica, **alias},
    }
