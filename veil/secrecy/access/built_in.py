"""Lists the ClusterRoles that every node has, and what users may do without one.

They name each resource, so a new kind or route is closed to them until it is added here. A kind that is served in two API groups
is listed in both.
"""

from collections.abc import Mapping

from veil.client.kinds import GROUP, RBAC_GROUP
from veil.secrecy.access.rules import ANY, RoleRule

_READ = "get list watch"
_WRITE = "create update patch delete deletecollection"


def _rules(verbs: str, resources: Mapping[str, str]) -> tuple[RoleRule, ...]:
    """Returns one rule for each API group."""
    return tuple(
        RoleRule(verbs=tuple(verbs.split()), api_groups=(group,), resources=tuple(names.split()))
        for group, names in resources.items()
    )


_APPLIED = {
    "": "configmaps persistentvolumeclaims pods serviceaccounts services",
    "apps": "daemonsets deployments deployments/scale statefulsets statefulsets/scale",
    "autoscaling": "horizontalpodautoscalers",
    "batch": "cronjobs jobs",
    "gateway.networking.k8s.io": "httproutes",
    "networking.k8s.io": "ingresses networkpolicies",
    "policy": "poddisruptionbudgets",
    GROUP: "configmaps cronjobs gitsources horizontalpodautoscalers ingresses networkpolicies persistentvolumeclaims "
    "persistentvolumeclaims/copies poddisruptionbudgets services taskpools workloads workloads/scale",
}
_READ_ONLY = {
    "": "endpoints events namespaces pods/log",
    "apps": "controllerrevisions replicasets",
    "coordination.k8s.io": "leases",
    "discovery.k8s.io": "endpointslices",
    "metrics.k8s.io": "pods",
    GROUP: "instances instances/log namespaces workloads/rounds",
}
_FOR_EDITORS = {
    "": "secrets pods/attach pods/ephemeralcontainers pods/exec pods/portforward pods/restart pods/uplink",
    GROUP: "secrets instances/attach instances/exec instances/portforward instances/restart instances/uplink gitsources/preview "
    "persistentvolumeclaims/restore persistentvolumeclaims/undelete",
}
_IN_CHARTS = {"": "endpoints events", "apps": "replicasets", "coordination.k8s.io": "leases", "events.k8s.io": "events"}
"""No user can write these here. The Roles of many charts name them, and an admin grants only what the admin has."""

_VIEW = (*_rules(_READ, _APPLIED), *_rules(_READ, _READ_ONLY))
_EDIT = (*_VIEW, *_rules(_WRITE, _APPLIED), *_rules(f"{_READ} {_WRITE}", _FOR_EDITORS))
_ADMIN = (*_EDIT, *_rules(f"{_READ} {_WRITE}", {RBAC_GROUP: "rolebindings roles", **_IN_CHARTS}))
_NODE_OPERATOR = (
    *_rules(f"{_READ} update patch", {"": "nodes", GROUP: "nodes"}),
    *_rules(_READ, {"": "events namespaces pods", "apps": "daemonsets", "metrics.k8s.io": "pods", GROUP: "instances namespaces"}),
    *_rules("create", {"": "pods/eviction", GROUP: "nodes/drain instances/evict clusterpolicies/draft"}),
    *_rules("get", {GROUP: "placements/audit placements/transcript"}),
    *_rules("list patch", {GROUP: "lending"}),
    *_rules("list create delete", {GROUP: "datasets datasets/approval invitations/approval"}),
    *_rules("get create", {GROUP: "datasets/results"}),
    *_rules("list", {GROUP: "usage"}),
    RoleRule(verbs=("get",), paths=("/metrics",)),
)

EVERYTHING = (*_rules(ANY, {ANY: ANY}), RoleRule(verbs=(ANY,), paths=(ANY,)))

BUILT_IN: Mapping[str, tuple[RoleRule, ...]] = {
    "view": _VIEW,
    "edit": _EDIT,
    "admin": _ADMIN,
    "node-operator": _NODE_OPERATOR,
    "cluster-admin": EVERYTHING,
}

FOR_EVERY_USER = (
    RoleRule(
        verbs=("get",), paths=("/api", "/api/*", "/apis", "/apis/*", "/openapi/*", "/version", "/healthz", "/livez", "/readyz")
    ),
    *_rules("create", {"authorization.k8s.io": "selfsubjectaccessreviews selfsubjectrulesreviews"}),
    *_rules("create", {"authentication.k8s.io": "selfsubjectreviews"}),
    RoleRule(verbs=("get", "post", "delete"), paths=("/tokens", "/tokens/*")),  # their routes ask for the rights to bindings
)

WITH_ANY_ROLE = (
    *_rules(_READ, {GROUP: "clusterpolicies clusterpolicies/scheduled keyepochs nodes overview placements"}),
    *_rules("create", {GROUP: "fits"}),  # its route asks for the right to create each workload in question
)
"""A user with a role in any namespace may read what the chain publishes. The `veil` commands need it for explanations."""
