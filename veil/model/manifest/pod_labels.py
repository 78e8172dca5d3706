"""Adds the labels that Kubernetes gives each pod besides those of its template. Programs read them, and people select by them."""

from veil.base.types import Obj
from veil.model.manifest.ending import ends
from veil.model.manifest.kubernetes.pods import NUMBER, OWN_NAME, POD_RULES

JOB_NAME = "batch.kubernetes.io/job-name"
"""kubectl finds a Job's pods by this label; older manifests have it without the prefix."""
JOB_INDEX = "batch.kubernetes.io/job-completion-index"
POD_NAME = "statefulset.kubernetes.io/pod-name"
POD_INDEX = "apps.kubernetes.io/pod-index"


def given_labels(template: Obj, workload: str, replica: int) -> dict[str, str]:
    """Returns the labels that Kubernetes gives one replica of ``workload``."""
    identity = template.get("identity")
    if identity == NUMBER:
        return {POD_NAME: f"{workload}-{replica}", POD_INDEX: str(replica)}
    if identity == OWN_NAME:
        return {}
    return {**dict.fromkeys((JOB_NAME, "job-name"), workload), JOB_INDEX: str(replica)} if ends(template) else {}


def with_given_labels(template: Obj, workload: str, replica: int) -> Obj:
    """Returns ``template`` as the programs of that replica know it."""
    given = given_labels(template, workload, replica)
    metadata = template.get("metadata") or {}
    if (template.get(POD_RULES) or {}).get("indexed"):
        metadata = metadata | {"annotations": (metadata.get("annotations") or {}) | {JOB_INDEX: str(replica)}}
    return {**template, "metadata": {**metadata, "labels": {**(metadata.get("labels") or {}), **given}}} if given else template
