"""Lists the rights that a node needs in its namespace, and asks the API server which of them are missing.

The chart's Role is this table. Every account may ask about its own rights, so the check works without any of them.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from veil.base.types import Obj
from veil.client.kinds import Resource
from veil.features.kubernetes_member.kinds import (
    ACCESS_REVIEWS,
    CLAIMS,
    CONFIG_MAPS,
    DEPLOYMENTS,
    JOBS,
    LEASES,
    NETWORK_POLICIES,
    POD_METRICS,
    PODS,
    QUOTAS,
    RULES_REVIEWS,
    SECRETS,
    SERVICES,
    STATEFULSETS,
)
from veil.features.kubernetes_member.marks import LEASE_NAME, OWNER_NAME
from veil.features.kubernetes_member.namespace import NamespaceObjects


@dataclass(frozen=True, slots=True)
class NamespaceRight:
    """Allows ``verbs`` on one kind, or on its object ``name`` alone. ``purpose`` completes "the node needs it to …"."""

    resource: Resource
    verbs: tuple[str, ...]
    purpose: str
    subresource: str = ""
    name: str = ""
    optional: bool = False
    """True if the node runs Instances without it."""

    @property
    def path(self) -> str:
        """Returns the resource as a Role names it: ``pods/log``."""
        return "/".join(filter(None, (self.resource.plural, self.subresource)))

    @property
    def text(self) -> str:
        """Returns it for a message: ``list, watch jobs.batch``."""
        resource_name = "/".join(filter(None, (self.resource.qualified, self.subresource)))
        return f"{', '.join(self.verbs)} {resource_name} {self.name}".strip()

    @property
    def rule(self) -> Obj:
        """Returns it as a rule of a Role."""
        rule = {"apiGroups": [self.resource.group], "resources": [self.path], "verbs": list(self.verbs)}
        return rule | ({"resourceNames": [self.name]} if self.name else {})


_WRITE = ("list", "create", "patch", "delete")
_KEEP = ("get", "list", "watch", "create", "patch", "delete")
_STREAM = ("get", "create")
"""A WebSocket begins with GET, and from Kubernetes 1.35 on it also takes the right to create."""

RIGHTS = (
    NamespaceRight(
        PODS, ("get", "list", "watch", "create", "delete"), "follow its Instances, keep placeholders, and try the network"
    ),
    NamespaceRight(PODS, ("get",), "serve `veil logs`", subresource="log"),
    NamespaceRight(PODS, _STREAM, "serve `veil exec`", subresource="exec"),
    NamespaceRight(PODS, _STREAM, "serve `veil port-forward`", subresource="portforward"),
    NamespaceRight(JOBS, _KEEP, "run Instances whose work ends"),
    NamespaceRight(DEPLOYMENTS, _KEEP, "run servers, and see whether its guard runs"),
    NamespaceRight(STATEFULSETS, _KEEP, "run servers that have claims"),
    NamespaceRight(SECRETS, _WRITE, "give Instances their ConfigMaps, Secrets and registry logins"),
    NamespaceRight(CLAIMS, _WRITE, "keep the data of workloads"),
    NamespaceRight(SERVICES, _WRITE, "lead names to the gateway"),
    NamespaceRight(NETWORK_POLICIES, _WRITE, "keep Instances apart"),
    NamespaceRight(QUOTAS, ("list", "watch"), "learn how much it may offer"),
    NamespaceRight(LEASES, ("create",), "show its guard that it is alive"),
    NamespaceRight(LEASES, ("patch",), "show its guard that it is alive", name=LEASE_NAME),
    NamespaceRight(CONFIG_MAPS, ("get",), "make objects that end with the installation", name=OWNER_NAME),
    NamespaceRight(POD_METRICS, ("list",), "report what Instances use", optional=True),
)


async def missing_rights(namespace: NamespaceObjects, name: str) -> list[NamespaceRight]:
    """Returns the rights that this account lacks in the namespace ``name``, each with the missing verbs alone.

    The list of its rules takes one request, but an authoriser other than RBAC may allow more than it lists. So the API server is
    asked about each verb that the list lacks.
    """
    review = await namespace.create(RULES_REVIEWS, {"metadata": {}, "spec": {"namespace": name}})
    rules = review["status"].get("resourceRules") or []
    missing = []
    for right in RIGHTS:
        verbs = [verb for verb in _unlisted(right, rules) if not await _is_allowed(namespace, name, right, verb)]
        if verbs:
            missing.append(replace(right, verbs=tuple(verbs)))
    return missing


def _unlisted(right: NamespaceRight, rules: Sequence[Obj]) -> Iterator[str]:
    matching = [
        rule
        for rule in rules
        if {"*", right.resource.group} & set(rule.get("apiGroups") or ())
        and {"*", right.path} & set(rule.get("resources") or ())
        and (not rule.get("resourceNames") or right.name in rule["resourceNames"])
    ]
    listed = {verb for rule in matching for verb in rule["verbs"]}
    return (verb for verb in right.verbs if not {"*", verb} & listed)


async def _is_allowed(namespace: NamespaceObjects, name: str, right: NamespaceRight, verb: str) -> bool:
    attributes = {
        "namespace": name,
        "verb": verb,
        "group": right.resource.group,
        "resource": right.resource.plural,
        "subresource": right.subresource,
        "name": right.name,
    }
    review = await namespace.create(ACCESS_REVIEWS, {"metadata": {}, "spec": {"resourceAttributes": attributes}})
    return bool(review["status"].get("allowed"))
