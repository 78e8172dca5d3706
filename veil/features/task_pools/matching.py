"""Decides whether a Pod or a Job runs in a pool. Pure."""

from dataclasses import dataclass
from typing import Any

from veil.base.types import LABEL_GITSOURCE, Figures, Obj
from veil.model.kube_rules.selectors import by_labels
from veil.model.manifest.ending import is_to_end
from veil.model.manifest.kubernetes.task_pools import POOL
from veil.model.manifest.values import organisations
from veil.model.manifest.values.gpus import wish_of
from veil.model.rollout.runs import LABEL_CRONJOB
from veil.model.wire.needs import GpuWish
from veil.node.instances.slot_rules import exceeded_resource, unmet_need
from veil.secrecy.objects.split import without_figures

_PREFERENCES = ("policy", "region", "tolerations")


@dataclass(frozen=True, slots=True)
class Shape:
    """Holds the spec of a pool or of a task, and what one of its replicas reserves."""

    spec: Obj
    size: Figures

    @classmethod
    def from_spec(cls, spec: Obj) -> Shape:
        return cls(spec, without_figures(spec["template"])[1].total())


def selects(pool: Shape, labels: Obj, spec: Obj) -> bool:
    """True if the pool is meant for a Workload. Every home node has to see what a CronJob or a GitSource has made."""
    if not is_to_end(spec) or spec.get("trial") or LABEL_CRONJOB in labels or LABEL_GITSOURCE in labels:
        return False
    if spec["template"].get("restartPolicy", "Always") == "Always":  # a server with `once` ends only with its node
        return False
    return by_labels(pool.spec["template"][POOL]["selector"])(labels | spec["template"].get("metadata", {}).get("labels", {}))


def _has_gpus(pool: GpuWish, task: GpuWish) -> bool:
    return pool.vendor == task.vendor and task.model in ("", pool.model) and task.memory in ("", pool.memory)


def obstacle(pool: Shape, task: Shape, namespace: Obj | None) -> str:
    """Returns why no slot of the pool can run the task; empty if each can. Both inherit the list of their ``namespace``."""
    if resource := exceeded_resource(pool.size, [task.size]):
        return f"it asks for more {resource} than a slot has"
    if absent := unmet_need(pool.spec["template"], task.spec["template"]):
        return f"the pool lacks {absent}"
    if task.size.gpu_count and not _has_gpus(wish_of(pool.spec["template"]), wish_of(task.spec["template"])):
        return "the pool names another vendor, gpuModel or gpuMemory"
    wanted = _with_list(task.spec["placement"], namespace)
    given = _with_list(pool.spec["placement"], namespace)
    if task.spec.get("everyNode"):
        return "it runs on every node"
    if task.spec.get("together") or wanted.get("apart") or wanted.get("antiAffinity"):
        return "a pool keeps no pods together or apart"
    for name, value in wanted.items():
        if value and name not in _PREFERENCES and not _is_met(name, value, given.get(name)):
            return f"the pool's placement lacks its {name}"
    return ""


def _with_list(placement: Obj, namespace: Obj | None) -> Obj:
    return {**placement, organisations.FIELD: placement.get(organisations.FIELD) or organisations.named_in(namespace)}


def _is_met(rule: str, wanted: Any, given: Any) -> bool:
    """True if every node that the pool's rule admits is one that the task's admits."""
    if rule == "nodeSelector":
        return bool(wanted.items() <= (given or {}).items())
    if rule == organisations.FIELD:
        return bool(given) and set(organisations.as_bytes(given)) <= set(organisations.as_bytes(wanted))
    return bool(wanted == given)
