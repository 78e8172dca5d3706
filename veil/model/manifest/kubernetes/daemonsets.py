"""A DaemonSet is a Workload with a replica on each node that may run it, seen through Kubernetes' schema."""

from collections.abc import Iterator

from veil.base.types import Obj
from veil.model.manifest import schemas
from veil.model.manifest.ending import is_to_end
from veil.model.manifest.fates.fields import ignored_in
from veil.model.manifest.kubernetes import pod_owners
from veil.model.manifest.kubernetes.deployments import APPS_VERSION, available_of, flat_strategy, nested_strategy
from veil.model.manifest.kubernetes.pod_owners import PodOwner
from veil.model.manifest.kubernetes.pod_placement import selects
from veil.model.manifest.kubernetes.pods import described
from veil.model.manifest.schemas import Schema
from veil.model.manifest.values.located import Path

KIND = "DaemonSet"

IGNORED = ignored_in("DaemonSetSpec")
"""These fields of a DaemonSet change nothing here; each maps to what its author should know."""

OWNER = PodOwner(APPS_VERSION, KIND, IGNORED, kept=("selector",), unspread="a DaemonSet has a pod on every node")

_ROLLING = {"type": "RollingUpdate", "maxUnavailable": 1, "maxSurge": 0}
"""This is Kubernetes' default: on each node the old pod ends first."""


def holds(workload: Obj) -> bool:
    """True if the Workload is shown as a DaemonSet."""
    spec = workload.get("spec") or {}
    return bool(spec.get("everyNode")) and not spec.get("ordered") and not is_to_end(spec)


def workload_of(daemonset: Obj) -> Obj:
    """Returns the Workload that a DaemonSet stands for.

    The module :mod:`veil.node.records.daemonset_replicas` sets its replicas.
    """

    def change(spec: Obj) -> None:
        strategy = spec.pop("updateStrategy", {})
        spec["strategy"] = _ROLLING | flat_strategy(strategy) if isinstance(strategy, dict) else strategy
        spec["everyNode"] = True

    return OWNER.workload_of(daemonset, change)


def daemonset_of(workload: Obj) -> Obj:
    """Returns a valid Workload as a DaemonSet: the inverse of :func:`workload_of`."""

    def change(spec: Obj, labels: Obj, kept: Obj) -> None:
        for name in ("replicas", "everyNode"):
            spec.pop(name, None)
        spec["updateStrategy"] = nested_strategy(spec.pop("strategy", _ROLLING))
        if labels:
            selector = kept.pop("selector", None)
            spec["selector"] = selector if selects(selector, labels) else {"matchLabels": labels}

    daemonset = OWNER.to_kubernetes(workload, change)
    return daemonset | ({"status": status_of(workload)} if "status" in workload else {})


def status_of(workload: Obj) -> Obj:
    """Returns what `kubectl get daemonsets` and `kubectl rollout status` look at."""
    status = workload["status"] or {}
    wanted = int((workload.get("spec") or {}).get("replicas", 1))
    available = available_of(status)
    counts = {
        "desiredNumberScheduled": wanted,
        "currentNumberScheduled": int(status.get("replicas", 0)),
        "updatedNumberScheduled": int(status.get("updatedReplicas", 0)),
        "numberReady": int(status.get("readyReplicas", 0)),
        "numberAvailable": available,
        "numberUnavailable": max(0, wanted - available),
        "numberMisscheduled": 0,
    }
    return {name: status[name] for name in ("observedGeneration", "conditions") if name in status} | counts


def ignored(workload: Obj) -> Iterator[tuple[Path, str]]:
    """Yields each field of the DaemonSet behind ``workload`` that has no effect, with the reason."""
    return OWNER.ineffective_fields(workload)


def schema() -> Schema:
    """Returns the schema of a DaemonSet, made of the Workload's, for clients that ask which fields there are."""
    fields = schemas.schema("Workload")["properties"]["spec"]["properties"]
    strategy = fields["strategy"]
    figures = {name: strategy["properties"][name] for name in ("maxSurge", "maxUnavailable")}
    kind = {"type": "string", "enum": ["RollingUpdate"], "description": "How pods are replaced."}
    rolling = {"type": kind, "rollingUpdate": described("The limits of a rolling update.", figures)}
    return OWNER.schema(
        {
            "minReadySeconds": fields["minReadySeconds"],
            "selector": described("The pods that it owns: always those of its template.", {}),
            "updateStrategy": described(strategy["description"], rolling),
        }
    )


def written_at(path: Path) -> Path:
    """Returns where a DaemonSet has what a Workload has at ``path``."""
    match path:
        case ("spec", "strategy", name) if name != "type":
            return ("spec", "updateStrategy", "rollingUpdate", name)
        case ("spec", "strategy", *rest):
            return ("spec", "updateStrategy", *rest)
    return pod_owners.written_at(path)
