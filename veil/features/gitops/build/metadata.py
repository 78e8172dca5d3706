"""Applies what a kustomization gives to all of its objects: namespace, names, labels and annotations."""

from collections.abc import Iterable

from veil.features.gitops.build import labels
from veil.features.gitops.build.kustomization import Kustomization
from veil.features.gitops.build.labels import templates
from veil.features.gitops.build.origins import CLUSTER_WIDE, BuiltObject
from veil.model.manifest.values.located import Path


def with_metadata(obj: BuiltObject, kustomization: Kustomization) -> BuiltObject:
    """Returns the object with the kustomization's namespace, names, labels and annotations.

    Cluster-wide kinds get no namespace. A Namespace gets no prefix or suffix, but one in Kubernetes' form (``v1``) is renamed to
    the kustomization's namespace.
    """
    if namespace := kustomization.get("namespace"):
        if obj.kind not in CLUSTER_WIDE:
            obj = obj.put(("metadata", "namespace"), namespace, kustomization.origin(("namespace",)))
        elif obj.kind == "Namespace" and obj.value["apiVersion"] == "v1":
            obj = obj.put(("metadata", "name"), namespace, kustomization.origin(("namespace",)))
    if obj.kind != "Namespace":
        if prefix := kustomization.get("namePrefix"):
            obj = obj.put(("metadata", "name"), prefix + obj.name, kustomization.origin(("namePrefix",)))
        if suffix := kustomization.get("nameSuffix"):
            obj = obj.put(("metadata", "name"), obj.name + suffix, kustomization.origin(("nameSuffix",)))
    for path, entry in kustomization.items("labels"):
        selecting = entry.get("includeSelectors", False)
        places = _label_places(obj, selectors=selecting, pods=selecting or entry.get("includeTemplates", False))
        obj = _with_pairs(obj, places, entry["pairs"], kustomization, (*path, "pairs"))
    if common := kustomization.get("commonLabels"):
        obj = _with_pairs(obj, _label_places(obj, selectors=True, pods=True), common, kustomization, ("commonLabels",))
    if common := kustomization.get("commonAnnotations"):
        places = [("metadata", "annotations"), *templates(obj.value, "annotations")]
        obj = _with_pairs(obj, places, common, kustomization, ("commonAnnotations",))
    return obj


def _label_places(obj: BuiltObject, *, selectors: bool, pods: bool) -> list[Path]:
    """Returns where an object gets labels."""
    places: list[Path] = [("metadata", "labels")]
    places += templates(obj.value, "labels") if pods else ()
    places += labels.selectors(obj.value) if selectors else ()
    return places


def _with_pairs(
    obj: BuiltObject, places: Iterable[Path], pairs: dict[str, str], kustomization: Kustomization, path: Path
) -> BuiltObject:
    for place in places:
        for key, value in pairs.items():
            obj = obj.put((*place, key), value, kustomization.origin((*path, key)))
    return obj
