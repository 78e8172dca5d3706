"""Manifests that say where their pods go, as charts write them."""

from typing import Any

from veil.base.types import Obj
from veil.model.manifest.kubernetes.forms import form_of

REQUIRED, PREFERRED = "requiredDuringSchedulingIgnoredDuringExecution", "preferredDuringSchedulingIgnoredDuringExecution"
ORGANISATION, REGION, HOST = "veil.dev/organisation", "topology.kubernetes.io/region", "kubernetes.io/hostname"
ARCH, OS = "kubernetes.io/arch", "kubernetes.io/os"
TOGETHER = {"veil.dev/together": "true"}


def term(key: str, **more: Any) -> Obj:
    return {"topologyKey": key, "labelSelector": {"matchLabels": {"app": "web"}}, **more}


def spread(key: str, **more: Any) -> Obj:
    return {"topologySpreadConstraints": [term(key, **{"maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule", **more})]}


def avoiding(*required: Obj, preferred: Obj | None = None) -> Obj:
    wished = {PREFERRED: [{"weight": 1, "podAffinityTerm": preferred}]} if preferred else {}
    return {"affinity": {"podAntiAffinity": ({REQUIRED: list(required)} if required else {}) | wished}}


def on(*terms: list[tuple[Any, ...]]) -> Obj:
    written = [[dict(zip(("key", "operator", "values"), one, strict=False)) for one in tests] for tests in terms]
    return {"affinity": {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [{"matchExpressions": one} for one in written]}}}}


def manifest(pod: Obj, kind: str = "Deployment", notes: Obj | None = None, **spec: Any) -> Obj:
    pod = {"containers": [{"name": "a", "image": "b"}], **pod, **({"restartPolicy": "Never"} if "Job" in kind else {})}
    named, noted = {"name": "web", "namespace": "default"}, {"annotations": notes} if notes else {}
    spec["template"] = {"metadata": {"labels": {"app": "web"}}, "spec": pod}
    if kind == "Pod":
        return {"apiVersion": "v1", "kind": kind, "metadata": named | noted | {"labels": {"app": "web"}}, "spec": pod}
    if kind == "CronJob":
        spec, noted = {"schedule": "@daily", "jobTemplate": {"metadata": noted, "spec": spec}}, {}
    return {"apiVersion": "batch/v1" if "Job" in kind else "apps/v1", "kind": kind, "metadata": named | noted, "spec": spec}


def pod_in(obj: Obj) -> Obj:
    spec = obj["spec"].get("jobTemplate", obj)["spec"]
    return dict(spec.get("template", obj)["spec"])


def at(obj: Obj, path: str, names: Obj, field: str = "annotations") -> Obj:
    """Returns ``obj`` with ``names`` in the metadata below ``path``."""
    part = obj
    for step in path.split():
        part = part[step]
    part.setdefault("metadata", {}).setdefault(field, {}).update(names)
    return obj


def plain(kind: str, **more: Obj) -> Obj:
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": "a"}, **more}


def ours(obj: Obj) -> Obj:
    form = form_of(obj["apiVersion"], obj["kind"])
    assert form is not None
    return form.read(obj)
