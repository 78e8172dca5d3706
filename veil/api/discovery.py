"""Discovery tells clients which groups, versions and kinds there are, and what may be done with them.

The documents are made once. They allow for three habits of clients: kopf waits forever unless ``namespaces`` is in v1. Old
clients ask with a trailing slash. kubectl warns of a short name in two groups, so only Kubernetes' own kinds have ``ns``, ``no``
and the like.
"""

from collections.abc import Iterable

from veil import __version__
from veil.api.kinds import (
    AUTOSCALER,
    CLAIM,
    CONFIGMAP,
    CRONJOB,
    DISRUPTION_BUDGET,
    INGRESS,
    KINDS,
    NAMESPACE,
    NETWORKPOLICY,
    NODE,
    POD,
    SERVICE,
    Kind,
)
from veil.api.targets import AUDITS, EVICTION, SESSION_SUBRESOURCES
from veil.base.types import Obj
from veil.model.kube_rules import ephemeral

KUBERNETES_MINOR = "32"
"""The Kubernetes version whose conventions are served."""

_IN_TWO_GROUPS = (NAMESPACE, NODE, CONFIGMAP, CRONJOB, CLAIM, SERVICE, INGRESS, NETWORKPOLICY, AUTOSCALER, DISRUPTION_BUDGET)

_ALL_VERBS = ["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"]
_READ_VERBS = ["get", "list", "watch"]
_PATCH_VERBS = ["get", "list", "patch", "update", "watch"]


def documents(kinds: Iterable[Kind] = KINDS) -> dict[str, Obj]:
    """Returns every discovery document by its path."""
    versions: dict[str, list[Kind]] = {}
    for kind in kinds:
        versions.setdefault(kind.resource.api_version, []).append(kind)
    by_path: dict[str, Obj] = {"/version": _version(), "/api": _core_versions()}
    served: dict[str, list[str]] = {}
    for api_version, members in versions.items():
        resource = members[0].resource
        by_path[resource.prefix] = {
            "kind": "APIResourceList",
            "apiVersion": "v1",
            "groupVersion": api_version,
            "resources": [entry for kind in members for entry in entries_of(kind)],
        }
        if resource.group:
            served.setdefault(resource.group, []).append(resource.version)
    groups = [_group(name, group_versions) for name, group_versions in (served | {"authorization.k8s.io": ["v1"]}).items()]
    by_path["/apis/authorization.k8s.io/v1"] = _reviews()
    by_path["/apis"] = {"kind": "APIGroupList", "apiVersion": "v1", "groups": groups}
    for group in groups:
        by_path[f"/apis/{group['name']}"] = {"kind": "APIGroup", "apiVersion": "v1", **group}
    return by_path


def verbs_of(kind: Kind) -> list[str]:
    """Returns the verbs that the callers with the most rights may use on a kind."""
    if kind.view:
        more = ["patch", "update"] if kind.cordons else []
        return _ALL_VERBS if kind == POD else sorted([*_READ_VERBS, *more])
    return _ALL_VERBS if kind.anchored or kind.controllers_create or kind.why_no_effect or kind.grants else _PATCH_VERBS


def entries_of(kind: Kind) -> list[Obj]:
    """Returns the discovery entries of a kind and of its subresources."""
    resource = kind.resource
    shared = {"singularName": "", "namespaced": resource.namespaced, "kind": resource.kind}
    entries: list[Obj] = [
        {
            "name": resource.plural,
            "singularName": resource.kind.lower(),
            "namespaced": resource.namespaced,
            "kind": resource.kind,
            "verbs": verbs_of(kind),
            "shortNames": [] if kind in _IN_TWO_GROUPS else list(resource.short_names),
            "categories": list(kind.categories),
        }
    ]
    if not kind.view:
        entries.append({"name": f"{resource.plural}/status", **shared, "verbs": ["get", "patch", "update"]})
    if kind.scales:
        body_type = {"group": "autoscaling", "version": "v1", "kind": "Scale"}
        entries.append({"name": f"{resource.plural}/scale", **shared, **body_type, "verbs": ["get", "patch", "update"]})
    if kind.drains:
        entries.append({"name": f"{resource.plural}/drain", **shared, "verbs": ["create"]})
    if kind.evicts:
        entries.append({"name": f"{resource.plural}/evict", **shared, "verbs": ["create"]})
    if kind.previews:
        entries.append({"name": f"{resource.plural}/preview", **shared, "verbs": ["get"]})
    if kind.audits:
        entries += [{"name": f"{resource.plural}/{name}", **shared, "verbs": ["get"]} for name in AUDITS]
    if kind.restarts:
        body_type = {"group": "policy", "version": "v1", "kind": "Eviction"}
        entries.append({"name": f"{resource.plural}/{EVICTION}", **shared, **body_type, "verbs": ["create"]})
        entries.append({"name": f"{resource.plural}/{ephemeral.SUBRESOURCE}", **shared, "verbs": ["get", "patch", "update"]})
    if kind.logs:
        entries.append({"name": f"{resource.plural}/log", **shared, "verbs": ["get"]})
        entries += [{"name": f"{resource.plural}/{name}", **shared, "verbs": ["create", "get"]} for name in SESSION_SUBRESOURCES]
    return entries


def _group(name: str, versions: Iterable[str]) -> Obj:
    """Returns the discovery entry of an API group. Clients prefer the first version."""
    served = [{"groupVersion": f"{name}/{version}", "version": version} for version in versions]
    return {"name": name, "versions": served, "preferredVersion": served[0]}


def _reviews() -> Obj:
    return {
        "kind": "APIResourceList",
        "apiVersion": "v1",
        "groupVersion": "authorization.k8s.io/v1",
        "resources": [
            {
                "name": "selfsubjectaccessreviews",
                "singularName": "selfsubjectaccessreview",
                "namespaced": False,
                "kind": "SelfSubjectAccessReview",
                "verbs": ["create"],
            },
            {
                "name": "selfsubjectrulesreviews",
                "singularName": "selfsubjectrulesreview",
                "namespaced": False,
                "kind": "SelfSubjectRulesReview",
                "verbs": ["create"],
            },
        ],
    }


def _core_versions() -> Obj:
    return {"kind": "APIVersions", "versions": ["v1"], "serverAddressByClientCIDRs": []}


def _version() -> Obj:
    return {
        "major": "1",
        "minor": KUBERNETES_MINOR,
        "gitVersion": f"v1.{KUBERNETES_MINOR}.0+veil-{__version__}",
        "gitCommit": "",
        "gitTreeState": "",
        "buildDate": "1970-01-01T00:00:00Z",
        "goVersion": "",
        "compiler": "",
        "platform": "linux/amd64",
    }
