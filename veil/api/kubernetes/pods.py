"""The API shows Instances as Kubernetes Pods, so that `kubectl get pods`, `kubectl logs` and tools that know only Pods work.

A view: nothing is stored, nothing can be written. Fields named ``veil…`` in the status feed the printed columns.
"""

import uuid

from veil.manifest.pod_labels import given_labels
from veil.manifest.runtime_class import class_of
from veil.manifest.sidecars import is_sidecar
from veil.rollout.pod_identity import BEGUN_ANEW, ENDING_SINCE
from veil.types import LABEL_WORKLOAD, Obj
from veil.wire.claims import claim_name
from veil.wire.peers.containers import OOM_KILLED

_SHOWN = (
    "name",
    "image",
    "command",
    "args",
    "workingDir",
    "env",
    "ports",
    "resources",
    "volumeMounts",
    "startupProbe",
    "readinessProbe",
    "livenessProbe",
    "lifecycle",
    "restartPolicy",
)
"""Fields of a container that mean the same in a Pod."""

_PHASES = {"Pending": "Pending", "Creating": "Pending", "Running": "Running", "Succeeded": "Succeeded", "Failed": "Failed"}


def pod(instance: Obj, workload: Obj | None) -> Obj:
    """Returns the Pod that shows ``instance``; its containers come from the workload, where this node knows them."""
    status: Obj = instance.get("status") or {}
    template: Obj = ((workload or {}).get("spec") or {}).get("template") or {}
    containers, inits = (
        [{key: item[key] for key in _SHOWN if key in item} for item in template.get(kind) or []]
        for kind in ("containers", "initContainers")
    )
    phase, ready = status.get("phase", "Pending"), bool(status.get("ready"))
    containers = containers or [{"name": "main", "image": ""}]
    count = len(containers) + len([init for init in inits if is_sidecar(init)])
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": _metadata(instance, template),
        "spec": {
            "containers": containers,
            **({"initContainers": inits} if inits else {}),
            "nodeName": status.get("node", ""),
            "restartPolicy": template.get("restartPolicy", "Always"),
            "volumes": [_volume(item, instance) for item in template.get("volumes") or []],
            **{name: True for name in ("hostNetwork", "hostPID", "hostIPC") if template.get(name)},
            **({"runtimeClassName": name} if (name := class_of(template)) else {}),
        },
        "status": {
            "phase": "Running" if phase == "Terminating" else _PHASES.get(phase, "Unknown"),
            "reason": status.get("reason", ""),
            "message": status.get("message", ""),
            "conditions": _conditions(status, ready),
            "containerStatuses": [_container(item, status, phase, ready) for item in containers],
            **({"initContainerStatuses": [_first(item, status, phase, ready) for item in inits]} if inits else {}),
            **({"startTime": status["startedAt"]} if status.get("startedAt") else {}),
            "veilReady": f"{count if ready else 0}/{count}",
            "veilStatus": _column(status, phase),
            "veilRestarts": status.get("restarts", 0),
        },
    }


def _column(status: Obj, phase: str) -> str:
    """Returns what `kubectl get pods` prints as the status."""
    if phase in ("Running", "Succeeded", "Terminating"):
        return phase
    reasons = (one.get("state", {}).get("terminated", {}).get("reason") for one in status.get("containers", ()))
    return OOM_KILLED if phase == "Failed" and OOM_KILLED in reasons else status.get("reason") or phase


def identity(instance: Obj) -> str:
    """Returns the uid of the Instance's pod, which changes each time that the Instance has begun anew."""
    metadata = instance["metadata"]
    begun = (metadata.get("annotations") or {}).get(BEGUN_ANEW)
    return str(uuid.uuid5(uuid.NAMESPACE_OID, f"{metadata['uid']}/{begun}")) if begun else str(metadata.get("uid", ""))


def _metadata(instance: Obj, template: Obj) -> Obj:
    """With the template's labels, by which tools look for the pods of a Deployment."""
    metadata = {key: value for key, value in instance["metadata"].items() if key != "managedFields"} | {"uid": identity(instance)}
    marks = metadata.get("annotations") or {}
    if BEGUN_ANEW in marks:
        metadata["creationTimestamp"] = f"{marks[BEGUN_ANEW][:19]}Z"
    if ENDING_SINCE in marks:
        metadata["deletionTimestamp"] = marks[ENDING_SINCE]
    own = metadata.get("labels") or {}
    fixed = {name: value for name, value in own.items() if name.startswith("veil.dev/")}
    fixed |= given_labels(template, own.get(LABEL_WORKLOAD, ""), instance["spec"].get("replica", 0))
    return {**metadata, "labels": {**own, **((template.get("metadata") or {}).get("labels") or {}), **fixed}}


def _volume(volume: Obj, instance: Obj) -> Obj:
    """Files are in the template here, and objects of their own in Kubernetes: they are shown under the volume's name."""
    if "claim" in volume:
        claim = claim_name(volume["name"], instance["spec"]["workload"], instance["spec"]["replica"])
        return {"name": volume["name"], "persistentVolumeClaim": {"claimName": claim}}
    if "config" in volume:
        return {"name": volume["name"], "configMap": {"name": volume["name"]}}
    return {"name": volume["name"], "secret": {"secretName": volume["name"]}} if "secret" in volume else volume


def _conditions(status: Obj, ready: bool) -> list[Obj]:
    shown = [{key: item[key] for key in item} for item in status.get("conditions") or [] if item.get("type") != "Ready"]
    return [*shown, {"type": "Ready", "status": "True" if ready else "False", "reason": status.get("reason", "")}]


def _first(init: Obj, status: Obj, phase: str, ready: bool) -> Obj:
    """Of an init container. One that is no sidecar is over once the others run."""
    if is_sidecar(init) or phase not in ("Running", "Terminating", "Succeeded"):
        return _container(init, status, phase, ready)
    done = _container(init, {"containers": status.get("containers", ())}, "Succeeded", True)
    return done | {"state": {"terminated": {"exitCode": 0, "reason": "Completed"}}}


def _container(container: Obj, status: Obj, phase: str, ready: bool) -> Obj:
    """A container shows the state and the restarts of its Instance until its node has reported its own."""
    own: Obj = next((one for one in status.get("containers", ()) if one["name"] == container["name"]), {})
    state: Obj = {"waiting": {"reason": status.get("reason") or phase, "message": status.get("message", "")}}
    if phase in ("Running", "Terminating"):
        state = {"running": {"startedAt": status["startedAt"]} if status.get("startedAt") else {}}
    elif phase in ("Succeeded", "Failed"):
        state = {"terminated": {"exitCode": status.get("exitCode", 0), "reason": status.get("reason") or phase}}
    return {
        "name": container["name"],
        "image": container.get("image", ""),
        "imageID": "",
        "ready": ready,
        "started": ready,
        "restartCount": status.get("restarts", 0),
        "state": state,
        **own,
    }
