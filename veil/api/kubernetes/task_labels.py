"""Programs look for one task among thousands by its labels. This filter checks them without making a Pod of each."""

from veil.base.types import Obj, metadata_of
from veil.model.kube_rules.selectors import Match, by_labels
from veil.model.manifest.kubernetes.jobs import uid_labels
from veil.model.manifest.kubernetes.task_pools import is_task
from veil.model.manifest.pod_labels import given_labels
from veil.model.store.objects import ObjectStore


def task_filter(selector: str, store: ObjectStore) -> Match:
    """Returns a test that is false for the Instance of a task whose Pod lacks the labels, and true for every other object."""
    match = by_labels(selector)

    def may_match(obj: Obj) -> bool:
        if obj["kind"] != "Instance" or not is_task(obj):
            return True
        metadata = metadata_of(obj)
        spec = obj["spec"]
        task = store.find("Workload", metadata["namespace"], spec["workload"])
        if task is None or not is_task(task):
            return True
        template = task["spec"]["template"]
        written = template.get("metadata", {}).get("labels", {})
        return match(uid_labels(task) | metadata["labels"] | written | given_labels(template, spec["workload"], spec["replica"]))

    return may_match
