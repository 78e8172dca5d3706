"""Writes the one object that keeps an Instance's pod: a Job, a Deployment or a StatefulSet. It is stopped at first."""

import hashlib

from veil.base.types import Obj
from veil.features.kubernetes_member.marks import FENCED, instance_annotations, instance_labels
from veil.features.kubernetes_member.objects.claims import is_replicas_own
from veil.features.kubernetes_member.objects.jobs import tries_of
from veil.features.kubernetes_member.objects.surroundings import PodSurroundings
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.spec import InstancePlan, RestartPolicy
from veil.host.agent.volumes.directories import VolumeKind

NAME_MAX_CHARS = 52
"""A StatefulSet adds 11 characters to its name for a label of its pods."""


def controller_of(
    desired: DesiredInstance, plan: InstancePlan, surroundings: PodSurroundings, pod: Obj, pod_labels: dict[str, str]
) -> Obj:
    """Returns the object for a pod with the spec ``pod``."""
    key = desired.key
    labels = instance_labels(key) | ({} if desired.spec.get("fencing") == "none" else {FENCED: "true"})
    selector = {"matchLabels": instance_labels(key)}
    fields: Obj
    if plan.policy is not RestartPolicy.ALWAYS:
        policy, tries = tries_of(desired.spec, plan)
        version = "batch/v1"
        kind = "Job"
        fields = {"suspend": True, **tries}
    else:
        policy = plan.policy
        version = "apps/v1"
        fields = {"replicas": 0, "selector": selector, "revisionHistoryLimit": 0}
        if any(volume.kind is VolumeKind.CLAIM for volume in plan.volumes):
            kind = "StatefulSet"
            fields["ordinals"] = {"start": key.replica}  # programs read their number from the end of their host's name
            if surroundings.knows_hostname_override:  # a StatefulSet replaces hostname by the pod's name
                pod = pod | {"hostnameOverride": pod["hostname"]}
        else:
            kind = "Deployment"
            fields["strategy"] = {"type": "Recreate"}
    template = {
        "metadata": {"labels": pod_labels | labels, "annotations": instance_annotations(key)},
        "spec": pod | {"restartPolicy": policy.value},
    }
    return {
        "apiVersion": version,
        "kind": kind,
        "metadata": {"name": _name(desired, plan), "labels": labels, "annotations": instance_annotations(key)},
        "spec": fields | {"template": template},
    }


def _name(desired: DesiredInstance, plan: InstancePlan) -> str:
    """Returns the controller's name. For a replica with data of its own, it is the same in all generations.

    Without ``hostnameOverride`` that name is its host's, and databases find their data by it. Its generations follow each other,
    so they never need the name at once.
    """
    key = desired.key
    if not any(is_replicas_own(volume, desired) for volume in plan.volumes):
        return key.text
    digest = hashlib.sha256(key.object_id + str(key.replica).encode()).hexdigest()[:20]
    return f"{desired.workload[: NAME_MAX_CHARS - len(digest) - 1].rstrip('-')}-{digest}"


def switch(kind: str, *, runs: bool) -> Obj:
    """Returns the field of its ``spec`` that starts or stops an object of this kind."""
    return {"suspend": not runs} if kind == "Job" else {"replicas": int(runs)}
