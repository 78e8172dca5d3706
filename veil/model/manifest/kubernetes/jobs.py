"""A Job is a Workload that is to end, seen through Kubernetes' schema: one object, read and written under both kinds.

Each completion is an Instance of its own, which keeps its number through its tries. What Kubernetes counts over all pods of a Job
(backoffLimit, activeDeadlineSeconds) is counted for each of them here, by the node that runs it.
"""

from collections.abc import Iterable, Iterator

from veil.base.types import Obj, rfc3339
from veil.model.kube_rules.selectors import dig
from veil.model.manifest import schemas
from veil.model.manifest.ending import ended, is_to_end
from veil.model.manifest.fates.fields import ignored_in
from veil.model.manifest.job_policies import ranges_of
from veil.model.manifest.kubernetes import pod_owners
from veil.model.manifest.kubernetes.pod_owners import PodOwner
from veil.model.manifest.kubernetes.pods import POD_RULES, described, is_bare
from veil.model.manifest.pod_labels import JOB_NAME
from veil.model.manifest.schemas import DEFAULT_STRATEGY, Schema
from veil.model.manifest.values.located import Path
from veil.model.wire.objects import REPLICAS_MAX

BATCH_VERSION = "batch/v1"
KIND = "Job"

EVERY_NODE = "veil.dev/every-node"
"""A Job has a Workload's ``everyNode`` as this annotation."""

BACKOFF_LIMIT_DEFAULT = 6
"""A Job without a backoffLimit gets this one, as in Kubernetes."""

_OUT_OF_TRIES = "BackoffLimitExceeded"
_BY_POLICY = "SuccessPolicy"
_SUSPENDED = {"type": "Suspended", "status": "True", "reason": "JobSuspended"}

_STRAY = (("parallelism", 1), ("completions", 1))
"""Prefect's worker writes these defaults of a Job into its pod, where Kubernetes drops them."""

_OPTIONAL = ("activeDeadlineSeconds", "podFailurePolicy", "successPolicy")

OF_TEMPLATE = ("backoffLimit", *_OPTIONAL)
"""A Workload has these fields of a Job in its template."""

IGNORED = ignored_in("JobSpec")
"""These fields of a Job change nothing here; each maps to what its author should know."""

OWNER = PodOwner(BATCH_VERSION, KIND, IGNORED, kept=("selector", "completionMode"))


def holds(workload: Obj) -> bool:
    """True if the Workload is shown as a Job: what runs for ever is a Deployment."""
    spec = workload.get("spec") or {}
    return is_to_end(spec) and not is_bare(spec)


def is_job(spec: Obj) -> bool:
    """True if a Workload has Kubernetes' rules for a Job: it has the two fields that every Job has, written or by default."""
    return is_to_end(spec) and "parallelism" in spec and "backoffLimit" in (spec.get("template") or {})


def uid_labels(workload: Obj) -> dict[str, str]:
    """Returns the labels with a Job's uid, and none for other Workloads. The template's own labels override these."""
    uid = workload["metadata"].get("uid")
    return dict.fromkeys(("controller-uid", "batch.kubernetes.io/controller-uid"), uid) if uid and holds(workload) else {}


def workload_of(job: Obj) -> Obj:
    """Returns the Workload that a Job stands for."""
    annotations = dig(job, ["metadata", "annotations"])
    if (
        not isinstance(annotations, dict)
        or annotations.get(EVERY_NODE, "false") in ("false", False)
        or not isinstance(job.get("spec"), dict)
    ):
        return OWNER.workload_of(job, _to_workload_spec)
    others = {name: note for name, note in annotations.items() if name != EVERY_NODE}
    spec = {
        "completions": 1,
        "parallelism": REPLICAS_MAX,
        **job["spec"],
        "everyNode": annotations[EVERY_NODE] == "true" or annotations[EVERY_NODE],
    }
    return OWNER.workload_of({**job, "metadata": {**job["metadata"], "annotations": others}, "spec": spec}, _to_workload_spec)


def _to_workload_spec(spec: Obj) -> None:
    """Turns the fields of a Job's spec into a Workload's, in place.

    Without completions, it gets as many replicas as its parallelism. In such a Job any success means that all its work is done,
    and the other pods end by themselves.
    """
    parallelism = spec.get("parallelism", 1)
    spec["parallelism"] = parallelism
    spec["replicas"] = spec.pop("completions", parallelism or 1)
    if suspended := spec.pop("suspend", False):
        spec["paused"] = suspended
    template_fields = {"backoffLimit": spec.pop("backoffLimit", BACKOFF_LIMIT_DEFAULT)}
    template_fields |= {name: spec.pop(name, None) for name in _OPTIONAL}
    if isinstance(spec.get("template"), dict):
        spec["template"] = {name: value for name, value in spec["template"].items() if (name, value) not in _STRAY}
        spec["template"] |= {name: value for name, value in template_fields.items() if value is not None}


def job_of(workload: Obj, succeeded: Iterable[int] = ()) -> Obj:
    """Returns a valid Workload that is to end as a Job: the inverse of :func:`workload_of`.

    A missing backoffLimit is shown as null, because leaving it out would mean Kubernetes' default. ``succeeded`` has the numbers
    of the pods that have succeeded.
    """

    def change(spec: Obj, labels: Obj, kept: Obj) -> None:
        kept.pop("selector", None)
        if spec.get("strategy") == DEFAULT_STRATEGY:
            del spec["strategy"]
        spec["completions"] = spec.pop("replicas", 1)
        at_once = REPLICAS_MAX if spec.pop("everyNode", False) else spec["completions"]
        spec["parallelism"] = spec.get("parallelism", at_once)
        spec["suspend"] = spec.pop("paused", False)
        pod = spec["template"]["spec"] if "template" in spec else {}
        spec["backoffLimit"] = pod.pop("backoffLimit", None)
        spec |= {name: pod.pop(name) for name in _OPTIONAL if name in pod}
        spec["selector"] = {"matchLabels": {JOB_NAME: workload["metadata"]["name"]}}

    job = OWNER.to_kubernetes(workload, change)
    if (workload.get("spec") or {}).get("everyNode"):
        job["metadata"]["annotations"] = {**job["metadata"].get("annotations", {}), EVERY_NODE: "true"}
    return job | ({"status": status_of(workload, succeeded)} if "status" in workload else {})


def status_of(workload: Obj, succeeded: Iterable[int] = ()) -> Obj:
    """Returns what `kubectl get jobs` and `kubectl wait` look at. As in Kubernetes, it has only the conditions that are true."""
    status = workload["status"] or {}
    record = ended(workload)
    end_conditions = [
        condition
        for condition in status.get("conditions") or ()
        if condition["type"] in ("Complete", "Failed") and condition["status"] == "True"
    ]
    job_status: Obj = {name: status[name] for name in ("active", "succeeded", "failed") if name in status}
    spec = workload.get("spec") or {}
    template = spec.get("template") or {}
    if template.get("restartPolicy") == "Never" and any(condition.get("reason") == _OUT_OF_TRIES for condition in end_conditions):
        job_status["failed"] = max(job_status.get("failed", 0), template.get("backoffLimit", 0) + 1)  # programs compare these two
    if "active" in status:
        job_status |= {"ready": status.get("readyReplicas", 0), "terminating": status.get("terminating", 0)}
    if is_indexed(workload):
        all_indexes = range(spec.get("replicas", 1))
        numbers = all_indexes if status.get("succeeded") == len(all_indexes) else succeeded
        job_status |= {"completedIndexes": text} if (text := ranges_of(numbers)) else {}
    end_conditions = [converted for condition in end_conditions for converted in _as_kubernetes(condition, workload)]
    if conditions := end_conditions or ([_SUSPENDED] if spec.get("paused") else []):
        job_status["conditions"] = conditions
    if "creationTimestamp" in workload["metadata"]:
        job_status["startTime"] = workload["metadata"]["creationTimestamp"]
    if record is not None and any(condition["type"] == "Complete" for condition in end_conditions):
        job_status["completionTime"] = rfc3339(record.at_s)
    job_status["veilStatus"] = conditions[0]["type"] if conditions else "Running"
    return job_status


def _as_kubernetes(condition: Obj, workload: Obj) -> list[Obj]:
    """Returns Kubernetes' conditions for one of ours.

    A Job whose successPolicy is met early is complete only when its other pods have stopped.
    """
    if condition["type"] != "Complete":
        return [condition]
    spec = workload.get("spec") or {}
    status = workload["status"]
    if "successPolicy" not in (spec.get("template") or {}) and condition.get("reason") != _BY_POLICY:
        return [condition | {"reason": "CompletionsReached"}]
    complete = condition | {"reason": _BY_POLICY}
    is_early = condition.get("reason") == _BY_POLICY
    waits = is_early and (ended(workload) is None or status.get("terminating"))
    return [*([] if waits else [complete]), complete | {"type": "SuccessCriteriaMet"}]


def is_indexed(workload: Obj) -> bool:
    """True for a Job with the completionMode Indexed."""
    rules = ((workload.get("spec") or {}).get("template") or {}).get(POD_RULES) or {}
    return bool(rules.get("indexed")) or OWNER.kept_of(workload).get("completionMode") == "Indexed"


def ignored(workload: Obj) -> Iterator[tuple[Path, str]]:
    """Yields each field of the Job behind ``workload`` that has no effect, with the reason."""
    return OWNER.ineffective_fields(workload)


def schema() -> Schema:
    """Returns the schema of a Job, made of the Workload's, for clients that ask which fields there are."""
    fields = schemas.schema("Workload")["properties"]["spec"]["properties"]
    template = fields["template"]["properties"]
    return OWNER.schema(
        {
            "completions": {**fields["replicas"], "description": "How many pods have to succeed. Public."},
            "parallelism": {**fields["parallelism"], "description": "The most pods that run at a time. Public. Default: 1."},
            "backoffLimit": {
                **template["backoffLimit"],
                "description": "How often each pod is tried again before it fails.",
                "default": BACKOFF_LIMIT_DEFAULT,
            },
            **{name: template[name] for name in _OPTIONAL},
            "ttlSecondsAfterFinished": fields["ttlSecondsAfterFinished"],
            "completionMode": {"description": "Indexed: a pod's host name is JOB-INDEX. Every pod has JOB_COMPLETION_INDEX."},
            "suspend": fields["paused"],
            "selector": described("The pods that it owns: always those with its name.", {}),
        },
    )


def written_at(path: Path) -> Path:
    """Returns where a Job has what a Workload has at ``path``."""
    match path:
        case ("spec", "replicas"):
            return ("spec", "completions")
        case ("spec", "everyNode"):
            return ("metadata", "annotations", EVERY_NODE)
        case ("spec", "paused"):
            return ("spec", "suspend")
        case ("spec", "template", name, *rest) if name in OF_TEMPLATE:
            return ("spec", name, *rest)
    return pod_owners.written_at(path)
