"""Leaves the labels and annotations that the node adds out of what Kubernetes' clients read. Pure.

Terraform plans to remove each key that it did not write, except those of kubernetes.io. Selectors still match these labels.
"""

from veil.base.types import LABEL_GENERATION, LABEL_REPLICA, LABEL_WORKLOAD, TEMPLATE_GENERATION, Obj
from veil.model.manifest.schemas import API_VERSION
from veil.secrecy.access.role_book import IN_EFFECT

_POD_TEMPLATES = {"Job": ("spec", "template"), "CronJob": ("spec", "jobTemplate", "spec", "template")}
"""Only these kinds may have a template without labels in Kubernetes. The selectors of the others need the node's label."""


def without_own_keys(obj: Obj) -> Obj:
    """Returns a served object without those keys. Objects of Veil's kinds keep them, and so do the pods that a workload makes."""
    if obj.get("apiVersion") == API_VERSION:
        return obj
    if obj["kind"] == "Pod" and TEMPLATE_GENERATION in (obj["metadata"].get("annotations") or {}):
        obj = _without(obj, ("metadata", "labels"), LABEL_WORKLOAD, LABEL_GENERATION, LABEL_REPLICA)
    if template := _POD_TEMPLATES.get(obj["kind"]):
        obj = _without(obj, (*template, "metadata", "labels"), LABEL_WORKLOAD)
    return _without(obj, ("metadata", "annotations"), TEMPLATE_GENERATION, IN_EFFECT)


def _without(obj: Obj, path: tuple[str, ...], *keys: str) -> Obj:
    """Returns ``obj`` without ``keys`` in the map at ``path``, and without that map if it is empty then."""
    name = path[0]
    if not isinstance(obj.get(name), dict):
        return obj
    if len(path) > 1:
        return obj | {name: _without(obj[name], path[1:], *keys)}
    rest = {key: value for key, value in obj[name].items() if key not in keys}
    return obj | {name: rest} if rest else {key: value for key, value in obj.items() if key != name}
