"""What a kustomization gives to all of its objects: namespace, names, labels and annotations."""

from collections.abc import Iterable

from veil.gitops.build import labels
from veil.gitops.build.kustomization import Kustomization
from veil.gitops.build.labels import templates
from veil.gitops.build.origins import CLUSTER_WIDE, BuiltObject
from veil.manifest.parse import Path


def with_metadata(obj: BuiltObject, said: Kustomization) -> BuiltObject:
    """Cluster-wide kinds get no namespace. Namespaces keep their names, but Kubernetes' own is the one where the objects go."""
    if namespace := said.get("namespace"):
        if obj.kind not in CLUSTER_WIDE:
            obj = obj.put(("metadata", "namespace"), namespace, said.place(("namespace",)))
        elif obj.kind == "Namespace" and obj.value["apiVersion"] == "v1":
            obj = obj.put(("metadata", "name"), namespace, said.place(("namespace",)))
    if obj.kind != "Namespace":
        if prefix := said.get("namePrefix"):
            obj = obj.put(("metadata", "name"), prefix + obj.name, said.place(("namePrefix",)))
        if suffix := said.get("nameSuffix"):
            obj = obj.put(("metadata", "name"), obj.name + suffix, said.place(("nameSuffix",)))
    for path, entry in said.items("labels"):
        selecting = entry.get("includeSelectors", False)
        places = _labelled(obj, selectors=selecting, pods=selecting or entry.get("includeTemplates", False))
        obj = _noted(obj, places, entry["pairs"], said, (*path, "pairs"))
    if common := said.get("commonLabels"):
        obj = _noted(obj, _labelled(obj, selectors=True, pods=True), common, said, ("commonLabels",))
    if common := said.get("commonAnnotations"):
        places = [("metadata", "annotations"), *templates(obj.value, "annotations")]
        obj = _noted(obj, places, common, said, ("commonAnnotations",))
    return obj


def _labelled(obj: BuiltObject, *, selectors: bool, pods: bool) -> list[Path]:
    """Where an object gets labels."""
    places: list[Path] = [("metadata", "labels")]
    places += templates(obj.value, "labels") if pods else ()
    places += labels.selectors(obj.value) if selectors else ()
    return places


def _noted(obj: BuiltObject, places: Iterable[Path], pairs: dict[str, str], said: Kustomization, path: Path) -> BuiltObject:
    for place in places:
        for key, value in pairs.items():
            obj = obj.put((*place, key), value, said.place((*path, key)))
    return obj
