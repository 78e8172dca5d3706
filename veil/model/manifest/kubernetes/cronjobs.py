"""Translates a CronJob as Kubernetes writes it: ours has the Workload of each run where Kubernetes' has a Job's template."""

from collections.abc import Iterator

from veil.base.types import Obj
from veil.model.manifest import schemas
from veil.model.manifest.ending import ends
from veil.model.manifest.kubernetes import jobs
from veil.model.manifest.kubernetes.pods import described
from veil.model.manifest.schemas import API_VERSION, Schema
from veil.model.manifest.sidecars import is_sidecar
from veil.model.manifest.values.located import Path
from veil.model.wire.placement.next_run import LABEL_NEXT_RUN
from veil.model.wire.scalars import LABELS_MAX

KIND = "CronJob"

LABEL_CRONJOB = "veil.dev/cronjob"
"""This label of each run names its CronJob."""

_PER_RUN_METADATA = ("name", "namespace", "creationTimestamp")
"""kubectl writes these into a template's metadata, but each run has its own."""

NAME_MAX_CHARS = 52
"""A name is at most this long, as in Kubernetes: the names of its runs have eleven characters more."""


def ours(cronjob: Obj) -> Obj:
    """Returns Kubernetes' CronJob in our form. What is malformed is left to the schema."""
    new: Obj = {**cronjob, "apiVersion": API_VERSION, "kind": KIND}
    new.pop("status", None)
    spec = cronjob.get("spec")
    if not isinstance(spec, dict) or not isinstance(template := spec.get("jobTemplate"), dict):
        return new
    metadata = template.get("metadata")
    rest = {name: value for name, value in spec.items() if name != "jobTemplate"}
    run = jobs.workload_of({"metadata": metadata if isinstance(metadata, dict) else {}, "spec": template.get("spec")})
    if other_fields := {name: value for name, value in template.items() if name not in ("metadata", "spec")}:
        kept = jobs.OWNER.ignored_fields(run)
        kept.unread["jobTemplate"] = other_fields
        run = jobs.OWNER.with_note(run, kept)
    run_metadata = {name: value for name, value in run["metadata"].items() if value and name not in _PER_RUN_METADATA}
    own = {"metadata": run_metadata} if run_metadata else {}
    return {**new, "spec": {**rest, "workload": {**own, "spec": run["spec"]}}}


def to_kubernetes(cronjob: Obj) -> Obj:
    """Returns a valid CronJob in Kubernetes' form: the inverse of :func:`ours`."""
    spec = dict(cronjob.get("spec") or {})
    if workload := spec.pop("workload", None):
        run_metadata = {"name": cronjob["metadata"]["name"], **workload.get("metadata", {})}
        run = jobs.job_of({"metadata": run_metadata, "spec": workload["spec"]})
        metadata = {name: value for name, value in run["metadata"].items() if name != "name"}
        fields = {name: value for name, value in run["spec"].items() if name != "selector"}
        other_fields = jobs.OWNER.ignored_fields({"metadata": run_metadata}).unread.get("jobTemplate")
        spec["jobTemplate"] = {**(other_fields if isinstance(other_fields, dict) else {}), "metadata": metadata, "spec": fields}
    return {**cronjob, "apiVersion": jobs.BATCH_VERSION, "spec": spec}


def written_at(path: Path) -> Path:
    """Returns where Kubernetes' form has what ours has at ``path``."""
    match path:
        case ("spec", "workload", "spec", *rest):
            return ("spec", "jobTemplate", *jobs.written_at(("spec", *rest)))
        case ("spec", "workload", *rest):
            return ("spec", "jobTemplate", *rest)
    return path


def ignored(cronjob: Obj) -> Iterator[tuple[Path, str]]:
    """Yields each field of its Job's template that has no effect, with the reason."""
    run = (cronjob.get("spec") or {}).get("workload") or {}
    metadata = {**run.get("metadata", {}), "namespace": cronjob["metadata"].get("namespace", "")}
    for path, why in jobs.ignored({"metadata": metadata, "spec": run.get("spec")}):
        yield ("spec", "jobTemplate", *path), why


def broken(cronjob: Obj) -> Iterator[tuple[Path, str]]:
    """Yields the rules that a CronJob breaks although its schema allows it, apart from those of its Workload."""
    spec = cronjob["spec"]
    if len(cronjob["metadata"]["name"]) > NAME_MAX_CHARS:
        yield ("metadata", "name"), f"has over {NAME_MAX_CHARS} characters: its runs are named after it"
    if not ends(spec["workload"]["spec"]["template"]):
        where = ("spec", "workload", "spec", "template", "restartPolicy")
        yield where, "must be OnFailure or Never: a run has to end"
    for index, init in enumerate(spec["workload"]["spec"]["template"].get("initContainers", ())):
        if "resources" in init and not is_sidecar(init):  # a home node before 0.8.0 would refuse each run
            at: Path = ("spec", "workload", "spec", "template", "initContainers", index, "resources")
            yield at, "needs restartPolicy: Always; others run alone, with what all containers ask for together"
    if spec["workload"]["spec"].get("trial"):
        yield ("spec", "workload", "spec", "trial"), "would only ask, and no run would ever end: remove it, and use `veil fits`"


def workload_for(cronjob: Obj, name: str, next_run: str = "") -> Obj:
    """Returns the Workload ``name`` that is one run of ``cronjob``, and leaves its places to the run ``next_run``."""
    workload = cronjob["spec"]["workload"]
    namespace = cronjob["metadata"].get("namespace", "default")
    metadata = workload.get("metadata", {})
    labels = {**metadata.get("labels", {}), LABEL_CRONJOB: cronjob["metadata"]["name"]}
    labels |= {LABEL_NEXT_RUN: next_run} if next_run and len(labels) < LABELS_MAX else {}
    return {
        "apiVersion": API_VERSION,
        "kind": "Workload",
        "metadata": {**metadata, "name": name, "namespace": namespace, "labels": labels},
        "spec": workload["spec"],
    }


def schema() -> Schema:
    """Returns the schema of Kubernetes' form, for clients that ask which fields there are."""
    whole = schemas.schema(KIND)
    job = jobs.schema()["properties"]["spec"]
    spec = whole["properties"]["spec"]
    fields = {name: field for name, field in spec["properties"].items() if name != "workload"}
    metadata = spec["properties"]["workload"]["properties"]["metadata"]
    template = described("The Job of each run.", {"metadata": metadata, "spec": job})
    properties = {
        **whole["properties"],
        "apiVersion": {"type": "string", "description": jobs.BATCH_VERSION},
        "spec": {**spec, "properties": fields | {"jobTemplate": template}, "required": ["schedule", "jobTemplate"]},
    }
    return {**whole, "properties": properties}
