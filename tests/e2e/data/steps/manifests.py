"""Writes the model's manifests as Kubernetes objects, the same for every cluster."""

from tests.e2e.data.steps.model import App, Manifest, Step
from veil.base.types import Obj

BACKUP_SECRET = "steps-copies"
_BACKUP = {"veil.dev/backup": "weekly", "veil.dev/backup-secret": BACKUP_SECRET}
_PROGRAM = "trap 'exit 0' TERM; touch /data/ran-$APP; sleep 100000 & wait"


def kind_of(app: App) -> str:
    return "StatefulSet" if app.is_set else "Deployment"


def objects(app: App, manifest: Manifest) -> list[Obj]:
    """Returns the file's objects. The workload is last."""
    labels = {"app": app.name}
    pod = _pod(_PROGRAM, APP=app.name, WORD=str(manifest.word))
    template = {"metadata": {"labels": labels}, "spec": pod}
    spec: Obj = {"replicas": manifest.replicas, "selector": {"matchLabels": labels}, "template": template}
    workload = {"apiVersion": "apps/v1", "kind": kind_of(app), "metadata": {"name": app.name, "labels": labels}, "spec": spec}
    if app.is_set:
        rules = {"whenDeleted": manifest.when_deleted, "whenScaled": manifest.when_scaled}
        spec["persistentVolumeClaimRetentionPolicy"] = {when: "Delete" if says else "Retain" for when, says in rules.items()}
        spec["volumeClaimTemplates"] = [_claim("data", manifest.size_mi, _BACKUP)]
        return [workload]
    spec["strategy"], pod["volumes"] = {"type": "Recreate"}, _volumes(app.names[0])
    notes = _BACKUP | ({"helm.sh/resource-policy": "keep"} if manifest.helm_keeps else {})
    return [_claim(app.names[0], manifest.size_mi, notes), workload]


def filling(app: App, step: Step) -> list[Obj]:
    """Returns a claim, and a Pod that writes the step's marker into it."""
    pod = _pod(f"echo {step.marker(step.claim)} > /data/marker") | {"restartPolicy": "Never", "volumes": _volumes(step.claim)}
    filler = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": f"{app.name}-filler"}, "spec": pod}
    return [_claim(step.claim, step.size_mi, {}), filler]


def remainder(app: App) -> Obj:
    """Returns what stays in a folder whose workload was taken out: no tool prunes for an empty one."""
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": app.name, "labels": {"app": app.name}}}


def growth(step: Step) -> Obj:
    return {"spec": {"resources": {"requests": {"storage": f"{step.size_mi}Mi"}}}}


def _claim(name: str, size_mi: int, annotations: dict[str, str]) -> Obj:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": f"{size_mi}Mi"}}}
    metadata = {"name": name, "annotations": annotations}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}


def _pod(program: str, **environment: str) -> Obj:
    container = {
        "name": "main",
        "image": "veil.dev/busybox:1",
        "command": ["/bin/sh", "-c", program],
        "env": [{"name": name, "value": value} for name, value in environment.items()],
        "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}},
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    return {"terminationGracePeriodSeconds": 1, "containers": [container]}


def _volumes(claim: str) -> list[Obj]:
    return [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
