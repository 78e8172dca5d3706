"""A StatefulSet is a Workload whose replicas are known by their number, seen through Kubernetes' schema.

Each volumeClaimTemplate is a volume with a claim in the Workload's template, for which each replica gets a PersistentVolumeClaim.
"""

import re
from collections.abc import Iterator

from veil.base.types import Obj
from veil.model.manifest import schemas
from veil.model.manifest.ending import is_to_end
from veil.model.manifest.kubernetes import pod_owners
from veil.model.manifest.kubernetes.deployments import APPS_VERSION, available_of
from veil.model.manifest.kubernetes.pod_owners import PodOwner
from veil.model.manifest.kubernetes.pod_placement import selects
from veil.model.manifest.kubernetes.pods import NUMBER, described
from veil.model.manifest.kubernetes.task_pools import is_pool
from veil.model.manifest.kubernetes.volume_claims import FIELDS, LOCAL, asked_of, is_for_one_pod, unmet
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.schemas import DEFAULT_STRATEGY, Schema
from veil.model.manifest.values.located import Path
from veil.model.wire.scalars import LABELS_MAX

KIND = "StatefulSet"

IGNORED = {"revisionHistoryLimit": ""}
"""These fields of a StatefulSet change nothing here; each maps to what its author should know."""

_POLICIES = {"OrderedReady": False, "Parallel": True}
"""Maps each podManagementPolicy to the value of ``parallel``."""

TEMPLATES = "volumeClaimTemplates"

RETENTION = "persistentVolumeClaimRetentionPolicy"
_RETENTION_FIELDS = {"whenDeleted": "claimsEndWithWorkload", "whenScaled": "claimsEndWithReplica"}

OWNER = PodOwner(APPS_VERSION, KIND, IGNORED, kept=("selector", "serviceName", TEMPLATES, RETENTION))


def holds(workload: Obj) -> bool:
    """True if the Workload is shown as a StatefulSet."""
    spec = workload.get("spec") or {}
    return bool(spec.get("ordered")) and not is_to_end(spec) and not is_pool(workload)


def workload_of(statefulset: Obj) -> Obj:
    """Returns the Workload that a StatefulSet stands for."""
    spec = statefulset.get("spec")
    if isinstance(spec, dict):
        claims = spec.get(TEMPLATES)
        retention = spec.get(RETENTION)
    else:
        claims = None
        retention = None

    def change(spec: Obj) -> None:
        _to_workload_spec(spec, claims)
        spec |= _retention_fields(retention)

    return OWNER.workload_of(statefulset, change)


def _retention_fields(policy: object) -> Obj:
    """Returns the Workload's fields for a retention policy. What is malformed is left to the schema."""
    if not isinstance(policy, dict):
        return {} if policy is None else {_RETENTION_FIELDS["whenDeleted"]: [policy]}
    non_default = {
        name: value for name, value in policy.items() if name not in _RETENTION_FIELDS or value not in ("Retain", "", None)
    }
    return {str(_RETENTION_FIELDS.get(name, name)): value == "Delete" or [value] for name, value in non_default.items()}


def _retention(spec: Obj, written: object) -> Obj:
    """Takes the fields of the retention policy out of ``spec``, and returns the policy: as ``written``, if that is equivalent."""
    deletes = {name: spec.pop(field, False) for name, field in _RETENTION_FIELDS.items()}
    if _retention_fields(written) == {_RETENTION_FIELDS[name]: True for name in deletes if deletes[name]}:
        return {} if written is None else {RETENTION: written}
    return {RETENTION: {name: "Delete" if is_set else "Retain" for name, is_set in deletes.items()}}


def _to_workload_spec(spec: Obj, claims: object) -> None:
    spec["ordered"] = True
    policy = spec.pop("podManagementPolicy", "OrderedReady")
    if parallel := _POLICIES.get(policy, policy) if isinstance(policy, str) else policy:
        spec["parallel"] = parallel
    strategy = spec.pop("updateStrategy", None) or {}
    rolling = (strategy.get("rollingUpdate") or {}) if isinstance(strategy, dict) else {}
    if isinstance(rolling, dict) and rolling.get("partition"):
        spec["partition"] = rolling["partition"]
    if unsupported := _unsupported_strategy(strategy):
        spec["strategy"] = unsupported
    template = spec.get("template")
    if not isinstance(template, dict):
        return
    template["identity"] = NUMBER
    volumes = template.get("volumes") or []
    if isinstance(volumes, list) and claims:
        template["volumes"] = [*volumes, *(map(_volume, claims) if isinstance(claims, list) else [{"claim": claims}])]


def _unsupported_strategy(strategy: object) -> object:
    """Returns the part of an updateStrategy that the schema is to refuse.

    Veil replaces replicas one by one, from the highest number down.
    """
    if not isinstance(strategy, dict):
        return strategy
    return {"type": strategy["type"]} if strategy.get("type", "RollingUpdate") != "RollingUpdate" else {}


def _volume(claim: object) -> Obj:
    """Returns a claim template as a volume. What is malformed, or asks for more than a directory, is left to the schema."""
    try:
        claim_spec = dict(claim["spec"])  # type: ignore[index]
        size = claim_spec.pop("resources")["requests"]["storage"]
        other_fields = {name: value for name, value in claim_spec.items() if name not in FIELDS}
        return {"name": claim["metadata"]["name"], "claim": {"size": size, **other_fields}}  # type: ignore[index]
    except KeyError, TypeError, ValueError:
        return {"claim": claim}


def statefulset_of(workload: Obj) -> Obj:
    """Returns a valid Workload as a StatefulSet: the inverse of :func:`workload_of`."""

    def change(spec: Obj, labels: Obj, kept: Obj) -> None:
        spec.pop("ordered", None)
        spec["podManagementPolicy"] = "Parallel" if spec.pop("parallel", False) else "OrderedReady"
        spec["updateStrategy"] = {"type": "RollingUpdate", "rollingUpdate": {"partition": spec.pop("partition", 0)}}
        spec |= _retention(spec, kept.pop(RETENTION, None))
        if spec.get("strategy") == DEFAULT_STRATEGY:
            del spec["strategy"]
        if labels:
            selector = kept.pop("selector", None)
            spec["selector"] = selector if selects(selector, labels) else {"matchLabels": labels}
            pod = spec["template"]["spec"]
            if pod.get("identity") == NUMBER:
                del pod["identity"]
            written = kept.pop(TEMPLATES, None)
            if claims := [volume for volume in pod.get("volumes") or () if "claim" in volume]:
                pod["volumes"] = [volume for volume in pod["volumes"] if volume not in claims]
                is_same = isinstance(written, list) and [_volume(claim) for claim in written] == claims
                spec[TEMPLATES] = written if is_same else [_claim(volume, written) for volume in claims]

    statefulset = OWNER.to_kubernetes(workload, change)
    return statefulset | ({"status": status_of(workload)} if "status" in workload else {})


def _claim(volume: Obj, written: object) -> Obj:
    """Returns a volume as a claim template.

    It keeps the metadata that was written: a patch writes back what is shown, and the annotations may ask for backups.
    """
    matching = [claim for claim in written if _volume(claim).get("name") == volume["name"]] if isinstance(written, list) else []
    return {
        "metadata": matching[0]["metadata"] if matching else {"name": volume["name"]},
        "spec": asked_of(volume["claim"]["size"]),
    }


def claim_metadata(workload: Obj, volume: str) -> Obj:
    """Returns the labels and annotations that Kubernetes gives the claims of a volume, as far as this node has them."""
    kept = OWNER.kept_of(workload)
    annotations = _texts((_claim_template(kept, volume).get("metadata") or {}).get("annotations"))
    return {"labels": _claim_labels(kept, volume)[0], "annotations": annotations}


def _claim_labels(kept: Obj, volume: str) -> tuple[dict[str, str], list[str]]:
    """Returns the labels of the selector and the claim template, and the names of those that a claim cannot have."""
    match_labels = selector.get("matchLabels") if isinstance(selector := kept.get("selector"), dict) else None
    wanted = (
        _texts(match_labels) | _texts((_claim_template(kept, volume).get("metadata") or {}).get("labels")) | _texts(match_labels)
    )
    label_schema = schemas.schema(CLAIM)["properties"]["metadata"]["properties"]["labels"]

    def fits(text: str, part: Schema) -> bool:
        return len(text) <= part["maxLength"] and re.fullmatch(part["pattern"], text) is not None

    valid = [
        name
        for name in wanted
        if fits(name, label_schema["propertyNames"]) and fits(wanted[name], label_schema["additionalProperties"])
    ]
    accepted = {name: wanted[name] for name in valid[: LABELS_MAX - 1]}
    return accepted, [name for name in wanted if name not in accepted]


def claim_spec(workload: Obj, volume: str, size: object) -> Obj:
    """Returns the spec of a volume's claims."""
    written = _claim_template(OWNER.kept_of(workload), volume).get("spec") or {}
    modes = {"accessModes": ["ReadWriteOncePod"]} if is_for_one_pod(written) else {}
    return {**asked_of(size), **modes, "storageClassName": LOCAL}


def _claim_template(kept: Obj, volume: str) -> Obj:
    written = kept.get(TEMPLATES)
    template: Obj = (
        next((claim for claim in written if _volume(claim).get("name") == volume), {}) if isinstance(written, list) else {}
    )
    return template


def _texts(mapping: object) -> dict[str, str]:
    return {str(name): str(value) for name, value in mapping.items()} if isinstance(mapping, dict) else {}


def status_of(workload: Obj) -> Obj:
    """Returns what `kubectl get statefulsets` and `kubectl rollout status` look at. The API adds the revisions."""
    status = workload["status"] or {}
    own_status = {"replicas": 0} | {key: value for key, value in status.items() if key not in ("data", "restoring", "byClaims")}
    return own_status | {"availableReplicas": available_of(status), "currentReplicas": int(status.get("updatedReplicas", 0))}


def ignored(workload: Obj) -> Iterator[tuple[Path, str]]:
    """Yields each field of the StatefulSet behind ``workload`` that has no effect, with the reason."""
    yield from OWNER.ineffective_fields(workload)
    for name in filter(OWNER.ignored_fields(workload).pod.get, ("hostname", "subdomain")):
        yield ("spec", "template", "spec", name), "is ignored: a StatefulSet names its pods by their numbers and its serviceName"
    claims = OWNER.kept_of(workload).get(TEMPLATES)
    for index, claim in enumerate(claims if isinstance(claims, list) else ()):
        for name in unmet(claim["spec"]) if "name" in _volume(claim) else ():
            yield ("spec", TEMPLATES, index, "spec", name), "is ignored: each replica has a directory of its node"
        for name in _claim_labels(OWNER.kept_of(workload), _volume(claim).get("name", ""))[1] if "name" in _volume(claim) else ():
            why = f"is ignored: a claim gets at most {LABELS_MAX - 1} labels, with valid names and values"
            yield ("spec", TEMPLATES, index, "metadata", "labels", name), why


def schema() -> Schema:
    """Returns the schema of a StatefulSet, made of the Workload's, for clients that ask which fields there are."""
    fields = schemas.schema("Workload")["properties"]["spec"]["properties"]
    partition = described("The limits of a rolling update.", {"partition": fields["partition"]})
    rolling = {
        "type": {"type": "string", "enum": ["RollingUpdate"], "description": "How pods are replaced."},
        "rollingUpdate": partition,
    }
    claims = "Each replica gets a PersistentVolumeClaim of each template, on the node where it first ran, and stays there."
    policy = {"type": "string", "enum": ["Retain", "Delete"]}
    retention = {
        "whenDeleted": policy
        | {"description": "What becomes of the claims when the StatefulSet is deleted. Public. Default: Retain."},
        "whenScaled": policy
        | {"description": "What becomes of the claims of pods that scaling down removes. Public. Default: Retain."},
    }
    management = (
        "Parallel starts and stops all pods at once. A rollout still replaces them one at a time. Public. Default: OrderedReady."
    )
    return OWNER.schema(
        {
            "replicas": fields["replicas"],
            "minReadySeconds": fields["minReadySeconds"],
            "selector": described("The pods that it owns: always those of its template.", {}),
            "podManagementPolicy": described(management, {}) | {"type": "string", "enum": [*_POLICIES]},
            "updateStrategy": described("Always from the highest number down, one after the other.", rolling),
            "serviceName": {"type": "string", "description": "The pods' subdomain: the name of their headless Service."},
            TEMPLATES: {"type": "array", "description": claims, "items": {"type": "object"}},
            RETENTION: described("When Veil deletes the replicas' claims. By default it never does.", retention),
        }
    )


def written_at(path: Path) -> Path:
    """Returns where a StatefulSet has what a Workload has at ``path``."""
    match path:
        case ("spec", "template", "volumes", int(), "claim", "size"):
            return ("spec", TEMPLATES, "spec", "resources", "requests", "storage")
        case ("spec", "template", "volumes", int(), "claim", *rest):
            return ("spec", TEMPLATES, *rest)
        case ("spec", "claimsEndWithWorkload" | "claimsEndWithReplica" as field):
            return ("spec", RETENTION, next(name for name, ours in _RETENTION_FIELDS.items() if ours == field))
        case ("spec", "template", "podRules", "subdomain"):
            return ("spec", "serviceName")
        case ("spec", "partition"):
            return ("spec", "updateStrategy", "rollingUpdate", "partition")
        case ("spec", "parallel"):
            return ("spec", "podManagementPolicy")
        case ("spec", "strategy", *rest):
            return ("spec", "updateStrategy", *rest)
    return pod_owners.written_at(path)
