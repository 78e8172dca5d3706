"""Updates the references to an object when a kustomization gives it another name."""

from collections.abc import Iterator, Mapping, Sequence

from veil.features.gitops.build.fields import at, matching_paths, pod_of
from veil.features.gitops.build.generators import digest_of
from veil.features.gitops.build.origins import CLUSTER_WIDE, BuiltObject
from veil.features.gitops.build.problems import Problems, invalid
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.schemas import DEFAULT_NAMESPACE
from veil.model.manifest.values.located import Path

_CONTAINERS = ("containers", "initContainers")

OF_PODS: Mapping[str, tuple[str, ...]] = {
    "ConfigMap": (
        "volumes/configMap/name",
        "volumes/projected/sources/configMap/name",
        *(f"{containers}/env/valueFrom/configMapKeyRef/name" for containers in _CONTAINERS),
        *(f"{containers}/envFrom/configMapRef/name" for containers in _CONTAINERS),
    ),
    "Secret": (
        "volumes/secret/secretName",
        "volumes/secret/name",
        "volumes/projected/sources/secret/name",
        "imagePullSecrets/name",
        *(f"{containers}/env/valueFrom/secretKeyRef/name" for containers in _CONTAINERS),
        *(f"{containers}/envFrom/secretRef/name" for containers in _CONTAINERS),
    ),
    "PersistentVolumeClaim": ("volumes/persistentVolumeClaim/claimName",),
    "ServiceAccount": ("serviceAccountName",),
}
"""Holds fields of pods that name an object, by its kind."""

OF_OTHERS: Mapping[str, Mapping[str, tuple[str, ...]]] = {
    "Ingress": {
        "Service": (
            "spec/rules/http/paths/backend/service/name",
            "spec/rules/http/paths/backend/serviceName",
            "spec/defaultBackend/service/name",
            "spec/backend/serviceName",
        ),
        "Secret": (
            "spec/tls/secretName",
            "metadata/annotations/ingress.kubernetes.io/auth-secret",
            "metadata/annotations/nginx.ingress.kubernetes.io/auth-secret",
            "metadata/annotations/nginx.ingress.kubernetes.io/auth-tls-secret",
        ),
        "ConfigMap": ("metadata/annotations/nginx.ingress.kubernetes.io/fastcgi-params-configmap",),
    },
    "StatefulSet": {
        "Service": ("spec/serviceName",),
        "StorageClass": ("spec/volumeClaimTemplates/spec/storageClassName",),
    },
    "HorizontalPodAutoscaler": dict.fromkeys(("Deployment", "StatefulSet"), ("spec/scaleTargetRef/name",)),
    "PersistentVolumeClaim": {"StorageClass": ("spec/storageClassName",)},
}
"""Holds the fields of other kinds that name an object."""


def followed(objects: Sequence[BuiltObject], problems: Problems) -> list[BuiltObject]:
    """Returns ``objects`` under their final names, and with every reference to an earlier name updated."""
    renamed = [_with_digest(obj) for obj in objects]
    if not any(obj.names - {obj.name} for obj in renamed):
        return renamed
    by_name: dict[tuple[str, str, str], list[BuiltObject]] = {}
    for obj in renamed:
        for name in {obj.name, *obj.names}:
            by_name.setdefault((obj.kind, _namespace(obj.kind, obj), name), []).append(obj)
    results = []
    for obj in renamed:
        for kind, path in _references(obj):
            with problems.collected(obj):
                candidates = by_name.get((kind, _namespace(kind, obj), str(at(obj.value, path))), [])
                if candidates and (name := _resolve_reference(candidates, obj, path).name) != at(obj.value, path):
                    obj = obj.put(path, name, obj.origin(path))
        results.append(obj)
    return results


def _references(obj: BuiltObject) -> Iterator[tuple[str, Path]]:
    """Yields the kind of each object that ``obj`` names, and where it does."""
    fields = dict(OF_OTHERS.get(obj.kind, {}))
    if (role := dig(obj.value, ["roleRef", "kind"])) in ("Role", "ClusterRole"):
        fields[role] = ("roleRef/name",)
    if pod := pod_of(obj.value):
        for kind, paths in OF_PODS.items():
            fields[kind] = (*fields.get(kind, ()), *(f"{pod}/{path}" for path in paths))
    for kind, paths in fields.items():
        for path in paths:
            for place in matching_paths(obj.value, path):
                yield kind, place


def _resolve_reference(others: Sequence[BuiltObject], obj: BuiltObject, path: Path) -> BuiltObject:
    """Returns the object of ``others`` that a reference in ``obj`` means: the nearest by folder. Raises ManifestInvalid."""
    nearest = max(_nearness(other, obj) for other in others)
    near = [other for other in others if _nearness(other, obj) == nearest]
    near = [other for other in near if other.name == at(obj.value, path)] or near
    if len(names := sorted({other.name for other in near})) > 1:
        raise invalid(obj, path, f"may mean {' or '.join(names)}: write the one that you mean")
    return near[0]


def _nearness(other: BuiltObject, obj: BuiltObject) -> tuple[int, int]:
    """Returns a sort key: how many kustomizations both went through, then the negated number of the other's further ones."""
    common = 0
    for others_number, own_number in zip(other.within, obj.within, strict=False):
        if others_number != own_number:
            break
        common += 1
    return common, common - len(other.within)


def _namespace(kind: str, obj: BuiltObject) -> str:
    """Returns where ``obj`` looks for an object of a kind."""
    return "" if kind in CLUSTER_WIDE else str(obj.value["metadata"].get("namespace") or DEFAULT_NAMESPACE)


def _with_digest(obj: BuiltObject) -> BuiltObject:
    return obj.put(("metadata", "name"), f"{obj.name}-{digest_of(obj)}", obj.begins) if obj.has_digest else obj
