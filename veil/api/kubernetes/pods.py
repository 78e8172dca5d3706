"""The API shows Instances as Kubernetes Pods, so that `kubectl get pods`, `kubectl logs` and tools that know only Pods work."""

import uuid

from veil.api.kubernetes.ephemeral_specs import WRITTEN, ephemeral_of
from veil.api.kubernetes.pod_status import ENDED, PodStatus
from veil.base.types import LABEL_WORKLOAD, Obj, metadata_of
from veil.model.kube_rules import ephemeral
from veil.model.kube_rules.pod_names import host_name
from veil.model.manifest.fates.messages import fields_of
from veil.model.manifest.kubernetes import deployments
from veil.model.manifest.kubernetes.jobs import uid_labels
from veil.model.manifest.kubernetes.pods import POD_RULES, pod_of
from veil.model.manifest.kubernetes.shared_names import WORKLOAD_FORMS, kind_of
from veil.model.manifest.pod_labels import JOB_INDEX, given_labels
from veil.model.manifest.runtime_class import class_of
from veil.model.rollout.instance import desired_of
from veil.model.rollout.pod_identity import DELETED, ENDING_SINCE, IDENTITY_SINCE
from veil.model.wire.claims import claim_name


def pod(
    instance: Obj, workload: Obj | None, revision: Obj | None = None, hosted: Obj | None = None, *, replica_set: Obj | None = None
) -> Obj:
    """Returns the Pod that shows ``instance``. ``revision`` has the Instance's own template, if this node has kept that.

    ``hosted`` has the containers of a guest, for lack of a template. ``replica_set`` is the Revision that counts the pod as its
    own; after an undo that is an older one than ``revision``.
    """
    is_older = revision and workload and desired_of(workload).generation != revision["spec"]["revision"]
    running_workload = revision["spec"]["workload"] if revision and is_older else workload or {}
    template: Obj = (running_workload.get("spec") or {}).get("template") or {}
    status: Obj = instance.get("status") or {}
    pod_fields = _pod_spec_of(running_workload) if template else hosted or {}
    spec = pod_fields | {
        "containers": pod_fields.get("containers") or [{"name": "main", "image": ""}],
        "nodeName": status.get("node", ""),
        "restartPolicy": template.get("restartPolicy", "Always"),
        "volumes": [_volume(item, instance) for item in template.get("volumes") or []],
        **({"runtimeClassName": name} if (name := class_of(template)) else {}),
    }
    if template and (added := ephemeral_of(instance, template)):
        spec[ephemeral.FIELD] = added
    metadata = _metadata(instance, template) | (_owners(running_workload, replica_set) if template else {})
    metadata["labels"] = labels_of_pod(instance, template, workload)
    if (template.get(POD_RULES) or {}).get("indexed"):
        number = instance["spec"]["replica"]
        metadata["annotations"] = (metadata.get("annotations") or {}) | {JOB_INDEX: str(number)}
        spec["hostname"] = host_name(f"{instance['spec']['workload']}-{number}")
    pod_status = PodStatus(metadata["uid"], spec, status).to_kubernetes()
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec, "status": pod_status}


def identity(instance: Obj) -> str:
    """Returns the uid of the Instance's pod, which changes each time that a user restarts the Instance."""
    metadata = metadata_of(instance)
    restarted_at = (metadata.get("annotations") or {}).get(IDENTITY_SINCE)
    return (
        str(uuid.uuid5(uuid.NAMESPACE_OID, f"{metadata['uid']}/{restarted_at}")) if restarted_at else str(metadata.get("uid", ""))
    )


def has_ended(instance: Obj) -> bool:
    return (instance.get("status") or {}).get("phase") in ENDED


def is_deleted(instance: Obj) -> bool:
    """True if its pod has ended and was deleted. The Instance stays, because its Job counts it."""
    return DELETED in (instance["metadata"].get("annotations") or {}) and has_ended(instance)


def _pod_spec_of(workload: Obj) -> Obj:
    """Returns the template and the placement, as far as a Pod has fields for them."""
    spec = workload["spec"]
    owner = deployments.OWNER._replace(kind=kind_of(workload))
    whole = pod_of(spec["template"], spec.get("placement") or {}, owner.pods_of(workload), owner.ignored_fields(workload))
    return {name: value for name, value in whole.items() if name in fields_of("core/v1.PodSpec")}


def _owners(workload: Obj, replica_set: Obj | None) -> Obj:
    """Returns the pod's owner references.

    Without its revision a Deployment has no ReplicaSet here, and the Workload remains the owner.
    """
    form = WORKLOAD_FORMS[kind_of(workload)]
    if form.kind == deployments.KIND:
        kind = "ReplicaSet"
        owner = replica_set
    else:
        kind = form.kind
        owner = workload
    if owner is None or kind == "Pod":
        return {}
    name_and_uid = {"name": owner["metadata"]["name"], "uid": owner["metadata"].get("uid", "")}
    return {"ownerReferences": [{"apiVersion": form.api_version, "kind": kind, **name_and_uid, "controller": True}]}


def _metadata(instance: Obj, template: Obj) -> Obj:
    """Returns the pod's metadata, with the template's annotations."""
    metadata = {key: value for key, value in instance["metadata"].items() if key != "managedFields"}
    metadata["uid"] = identity(instance)
    marks = metadata.get("annotations") or {}
    written = template.get("metadata") or {}
    if WRITTEN in marks:
        marks = {name: text for name, text in marks.items() if name != WRITTEN}
        metadata["annotations"] = marks
    if IDENTITY_SINCE in marks:
        metadata["creationTimestamp"] = f"{marks[IDENTITY_SINCE][:19]}Z"
    if ENDING_SINCE in marks:
        metadata["deletionTimestamp"] = marks[ENDING_SINCE]
    if written.get("annotations"):
        metadata["annotations"] = written["annotations"] | marks
    return metadata


def labels_of_pod(instance: Obj, template: Obj, workload: Obj | None) -> dict[str, str]:
    """Returns the labels of the Instance's pod. Those of its workload are the present ones, by which Services select it."""
    own = instance["metadata"].get("labels") or {}
    written = template.get("metadata") or {}
    fixed = {name: value for name, value in own.items() if name.startswith("veil.dev/")}
    fixed |= given_labels(template, own.get(LABEL_WORKLOAD, ""), instance["spec"].get("replica", 0))
    inherited = uid_labels(workload) | (workload["metadata"].get("labels") or {}) if workload else own
    return {**inherited, **(written.get("labels") or {}), **fixed}


def _volume(volume: Obj, instance: Obj) -> Obj:
    """Returns a volume in Kubernetes' form. Files inside the template appear as a ConfigMap or Secret of the volume's name."""
    if "claim" in volume:
        claim = claim_name(volume["name"], instance["spec"]["workload"], instance["spec"]["replica"])
        return {"name": volume["name"], "persistentVolumeClaim": {"claimName": claim}}
    if "config" in volume:
        return {"name": volume["name"], "configMap": {"name": volume["name"]}}
    if "secret" in volume:
        return {"name": volume["name"], "secret": {"secretName": volume["secret"].get("secretName", volume["name"])}}
    return volume
