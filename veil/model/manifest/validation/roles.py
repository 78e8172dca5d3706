"""Reads Roles, RoleBindings and their cluster forms from manifests. The node judges their rules and subjects. Pure.

Charts bring roles for their ServiceAccounts, which mean nothing here. All others are for people, and must never be skipped.
"""

from collections.abc import Iterator, Sequence

from veil.base.types import Obj
from veil.errors import FieldError, ManifestInvalid
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.values.located import Located

VERSION = "rbac.authorization.k8s.io/v1"
NO_TOKENS = "containers get no token for an API"

_FIELDS = {
    "ClusterRole": ("rules", "aggregationRule"),
    "Role": ("rules",),
    "ClusterRoleBinding": ("subjects", "roleRef"),
    "RoleBinding": ("subjects", "roleRef"),
}
"""Holds the fields of each kind. The first is the list that grants access: the rules or the subjects."""


def read_role(located: Located) -> Obj:
    """Returns a role or binding to apply. Raises ManifestInvalid.

    It always has its rules or subjects: an apply without that list would leave the one that another tool has written.
    """
    if errors := list(_errors(located)):
        raise ManifestInvalid(errors)
    obj: Obj = located.value
    granting = _FIELDS[obj["kind"]][0]
    kept = ("name", "labels", "annotations", *(() if obj["kind"].startswith("Cluster") else ("namespace",)))
    metadata = {name: obj["metadata"][name] for name in kept if obj["metadata"].get(name)}
    return {**obj, "apiVersion": VERSION, "metadata": metadata, granting: obj.get(granting) or []}


def _errors(located: Located) -> Iterator[FieldError]:
    obj = located.value
    fields = _FIELDS[obj["kind"]]
    if obj.get("apiVersion") not in (VERSION, f"{VERSION}beta1"):
        yield located.error(("apiVersion",), f'must be "{VERSION}"')
    if not dig(obj, ["metadata", "name"]):
        yield located.error(("metadata",), "name is missing")
    for name, expected_type in (("name", str), ("namespace", str), ("labels", dict), ("annotations", dict)):
        if not isinstance(dig(obj, ["metadata", name]) or expected_type(), expected_type):
            yield located.error(("metadata", name), "must be a text" if expected_type is str else "must be a map")
    if not isinstance(obj.get(fields[0]) or [], list):
        yield located.error((fields[0],), "must be a list")
    for name in obj:
        if name not in ("apiVersion", "kind", "metadata", *fields):
            yield located.error((name,), f"unknown field: a {obj['kind']} has {' and '.join(fields)}")


def is_for_accounts(obj: Obj, beside: Sequence[Obj]) -> bool:
    """True for a binding of ServiceAccounts alone, and for a role that comes with such bindings and is bound to no person.

    ``beside`` has the objects of the same manifests.
    """
    if obj["kind"] not in _FIELDS:
        return False
    if "subjects" in obj:
        return bool(obj["subjects"]) and all(map(_is_account, obj["subjects"]))
    has_accounts = False
    for binding in (other for other in beside if "subjects" in other):
        if is_for_accounts(binding, ()):
            has_accounts = True
        elif dig(binding, ["roleRef", "name"]) == obj["metadata"]["name"]:
            return False
    return has_accounts


def _is_account(subject: object) -> bool:
    return dig(subject, ["kind"]) == "ServiceAccount" or str(dig(subject, ["name"])).startswith("system:serviceaccount")
