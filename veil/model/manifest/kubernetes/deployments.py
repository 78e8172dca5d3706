"""A Deployment is a Workload seen through Kubernetes' schema: one object, read and written under both kinds."""

from collections.abc import Iterator

from veil.base.types import Obj
from veil.model.manifest import schemas
from veil.model.manifest.ending import is_to_end
from veil.model.manifest.fates.fields import ignored_in
from veil.model.manifest.kubernetes import pod_owners
from veil.model.manifest.kubernetes.pod_owners import PodOwner
from veil.model.manifest.kubernetes.pod_placement import selects
from veil.model.manifest.kubernetes.pods import described, is_bare
from veil.model.manifest.schemas import Schema
from veil.model.manifest.values.located import Path

APPS_VERSION = "apps/v1"
KIND = "Deployment"

REVISION = "deployment.kubernetes.io/revision"
"""kubectl counts templates by this annotation: here it is the generation in which the template first appeared."""

TEMPLATE_HASH = "pod-template-hash"
"""A ReplicaSet selects its pods by this label."""

IGNORED = ignored_in("DeploymentSpec")
"""These fields of a Deployment change nothing here; each maps to what its author should know."""

OWNER = PodOwner(APPS_VERSION, KIND, IGNORED, kept=("selector",))

REASONS = {
    ("Progressing", "Complete"): "NewReplicaSetAvailable",
    ("Progressing", "RollingOut"): "ReplicaSetUpdated",
    ("Progressing", "Paused"): "DeploymentPaused",
}
"""Maps the reasons of a Workload to what Kubernetes calls them.

Helm, Flux and others go by them. Source: "Deployments" in Kubernetes' documentation, "Deployment status".
"""


def holds(workload: Obj) -> bool:
    """True if the Workload is shown as a Deployment: what is to end is a Job, what is on every node a DaemonSet, and so on."""
    spec = workload.get("spec") or {}
    return not is_to_end(spec) and not is_bare(spec) and not spec.get("everyNode") and not spec.get("ordered")


def workload_of(deployment: Obj) -> Obj:
    """Returns the Workload that a Deployment stands for."""

    def change(spec: Obj) -> None:
        if isinstance(spec.get("strategy"), dict):
            spec["strategy"] = flat_strategy(spec["strategy"])

    metadata = deployment.get("metadata")
    annotations = metadata.get("annotations") if isinstance(metadata, dict) else None
    if isinstance(metadata, dict) and isinstance(annotations, dict):
        rest = {name: note for name, note in annotations.items() if name != REVISION}
        deployment = {**deployment, "metadata": {**metadata, "annotations": rest}}
    return OWNER.workload_of(deployment, change)


def deployment_of(workload: Obj) -> Obj:
    """Returns a valid Workload as a Deployment: the inverse of :func:`workload_of`."""

    def change(spec: Obj, labels: Obj, kept: Obj) -> None:
        if strategy := spec.get("strategy"):
            spec["strategy"] = nested_strategy(strategy)
        if labels:
            selector = kept.pop("selector", None)
            spec["selector"] = selector if selects(selector, labels) else {"matchLabels": labels}

    deployment = OWNER.to_kubernetes(workload, change)
    return deployment | ({"status": status_of(workload)} if "status" in workload else {})


def replica_set(revision: Obj, hashed: Obj, wanted: int, counts: Obj) -> Obj:
    """Returns a template of a Workload, as the ReplicaSet that a Deployment would have of it.

    ``hashed`` is its TEMPLATE_HASH label.
    """
    deployment = deployment_of(revision["spec"]["workload"])
    owner = {
        "apiVersion": APPS_VERSION,
        "kind": KIND,
        "name": deployment["metadata"]["name"],
        "uid": deployment["metadata"]["uid"],
    }
    template = deployment["spec"]["template"]
    selector = deployment["spec"]["selector"]
    labels = hashed | template["metadata"]["labels"]
    metadata = {
        **revision["metadata"],
        "labels": labels,
        "annotations": {**deployment["metadata"].get("annotations", {}), REVISION: str(revision["spec"]["revision"])},
        "ownerReferences": [{**owner, "controller": True}],
    }
    selector = selector | {"matchLabels": (selector.get("matchLabels") or {}) | {name: labels[name] for name in hashed}}
    spec = {
        "replicas": wanted,
        "selector": selector,
        "template": template | {"metadata": template["metadata"] | {"labels": labels}},
    }
    status = {**counts, "veilRevision": revision["spec"]["revision"]}
    return {"apiVersion": APPS_VERSION, "kind": "ReplicaSet", "metadata": metadata, "spec": spec, "status": status}


def counts_of_newest(status: Obj) -> Obj:
    """Counts the pods of the newest template, as far as a Workload's ``status`` distinguishes them from older ones.

    While there are older ones they count as ready before any of the newest: a client that waits for the newest never stops
    too early.
    """
    updated = int(status.get("updatedReplicas", 0))
    older = max(0, int(status.get("replicas", 0)) - updated)
    ready = int(status.get("readyReplicas", 0))
    available = available_of(status)
    return {
        "replicas": updated,
        "fullyLabeledReplicas": updated,
        "readyReplicas": max(0, ready - older),
        "availableReplicas": max(0, available - older),
    }


def status_of(workload: Obj) -> Obj:
    """Returns what `kubectl rollout status` and others look at."""
    status = workload["status"] or {}
    wanted = int((workload.get("spec") or {}).get("replicas", 1))
    available = available_of(status)
    counts = {"availableReplicas": available, "unavailableReplicas": max(0, wanted - available)}
    if conditions := status.get("conditions"):
        status = {**status, "conditions": [{**condition, "reason": _reason_of(condition)} for condition in conditions]}
    return {**status, **{name: count for name, count in counts.items() if count and "readyReplicas" in status}}


def _reason_of(condition: Obj) -> str:
    """Returns Kubernetes' reason; the Workload's own where Kubernetes has none."""
    match condition["type"], condition["status"]:
        case "Available", "True":
            return "MinimumReplicasAvailable"
        case "Available", "False":
            return "MinimumReplicasUnavailable"
    reason = str(condition.get("reason", ""))
    return REASONS.get((condition["type"], reason), reason)


def available_of(status: Obj) -> int:
    """Counts the replicas that serve: all that are ready, unless they have to be ready for a while."""
    return int(status["availableReplicas"] if "availableReplicas" in status else status.get("readyReplicas", 0))


def ignored(workload: Obj) -> Iterator[tuple[Path, str]]:
    """Yields each field of the Deployment behind ``workload`` that has no effect, with the reason."""
    return OWNER.ineffective_fields(workload)


def schema() -> Schema:
    """Returns the schema of a Deployment, made of the Workload's, for clients that ask which fields there are."""
    fields = schemas.schema("Workload")["properties"]["spec"]["properties"]
    figures = {name: fields["strategy"]["properties"][name] for name in ("maxSurge", "maxUnavailable")}
    rolling = {
        "type": fields["strategy"]["properties"]["type"],
        "rollingUpdate": described("The limits of a rolling update.", figures),
    }
    return OWNER.schema(
        {
            "replicas": fields["replicas"],
            "paused": fields["paused"],
            "minReadySeconds": fields["minReadySeconds"],
            "selector": described("The pods that it owns: always those of its template.", {}),
            "strategy": described(fields["strategy"]["description"], rolling),
        }
    )


def written_at(path: Path) -> Path:
    """Returns where a Deployment has what a Workload has at ``path``."""
    match path:
        case ("spec", "strategy", name) if name != "type":
            return ("spec", "strategy", "rollingUpdate", name)
    return pod_owners.written_at(path)


def flat_strategy(strategy: Obj) -> Obj:
    """Returns Kubernetes' strategy in the form of a Workload's."""
    new = {key: value for key, value in strategy.items() if key != "rollingUpdate"}
    return new | (strategy.get("rollingUpdate") or {})


def nested_strategy(strategy: Obj) -> Obj:
    """Returns a Workload's strategy in Kubernetes' form."""
    if strategy.get("type") == "Recreate":
        return {"type": "Recreate"}
    figures = {key: value for key, value in strategy.items() if key != "type"}
    return {"type": strategy.get("type", "RollingUpdate"), **({"rollingUpdate": figures} if figures else {})}
