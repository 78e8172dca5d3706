"""Reads Roles, RoleBindings and their cluster forms into the values that decisions need."""

from dataclasses import dataclass
from typing import Annotated, Any, Literal, NamedTuple, TypeVar

import msgspec

from veil.base.types import Obj
from veil.errors import FieldError, ManifestInvalid
from veil.secrecy.access.built_in import BUILT_IN
from veil.secrecy.access.rules import RoleRule
from veil.secrecy.access.users import AUTHENTICATED, ApiUser

ROLE_KINDS = ("Role", "ClusterRole")
BINDING_KINDS = ("RoleBinding", "ClusterRoleBinding")

ROLE_ACTIONS_MAX = 20_000
"""How many single permissions a role may give: the node compares each with those of the user who grants it."""

_Name = Annotated[str, msgspec.Meta(min_length=1)]
_T = TypeVar("_T")


class RoleKey(NamedTuple):
    """Names a role or a binding."""

    kind: str
    namespace: str
    name: str

    @property
    def is_built_in(self) -> bool:
        return self.kind == "ClusterRole" and self.name in BUILT_IN

    @classmethod
    def of(cls, obj: Obj) -> RoleKey:
        return cls(obj["kind"], obj["metadata"].get("namespace", ""), obj["metadata"]["name"])


@dataclass(frozen=True, slots=True, kw_only=True)
class BoundRole:
    """Gives users and groups a role in one namespace, or everywhere if ``namespace`` is empty."""

    role: RoleKey
    namespace: str
    users: frozenset[str]
    groups: frozenset[str]

    def names(self, user: ApiUser) -> bool:
        """True if ``user`` is one of the subjects."""
        return user.name in self.users or not self.groups.isdisjoint((*user.groups, AUTHENTICATED))


class _Subject(msgspec.Struct):
    kind: Literal["User", "Group", "ServiceAccount"]
    name: _Name


class _RoleRef(msgspec.Struct):
    kind: Literal["Role", "ClusterRole"]
    name: _Name


def rules_in(role: Obj) -> tuple[RoleRule, ...]:
    """Returns the rules of a Role or ClusterRole. Raises ManifestInvalid."""
    entries = _read(role.get("rules") or [], list[dict[str, Any]], "rules")
    rules = _read(
        [{key: value for key, value in entry.items() if value is not None} for entry in entries], tuple[RoleRule, ...], "rules"
    )
    if sum(rule.action_count for rule in rules) > ROLE_ACTIONS_MAX:
        raise ManifestInvalid([FieldError("rules", f"they give more than ROLE_ACTIONS_MAX={ROLE_ACTIONS_MAX} permissions")])
    return rules


def binding_in(obj: Obj) -> BoundRole:
    """Returns what a RoleBinding or ClusterRoleBinding says of users and groups. Raises ManifestInvalid."""
    namespace = RoleKey.of(obj).namespace
    role = _read(obj.get("roleRef"), _RoleRef, "roleRef")
    subjects = _read(obj.get("subjects") or [], list[_Subject], "subjects")
    if role.kind == "Role" and not namespace:
        raise ManifestInvalid([FieldError("roleRef.kind", "a ClusterRoleBinding names a ClusterRole")])
    return BoundRole(
        role=RoleKey(role.kind, namespace if role.kind == "Role" else "", role.name),
        namespace=namespace,
        users=frozenset(subject.name for subject in subjects if subject.kind == "User"),
        groups=frozenset(subject.name for subject in subjects if subject.kind == "Group"),
    )


def _read(value: object, form: type[_T], field: str) -> _T:
    try:
        return msgspec.convert(value, form)
    except msgspec.ValidationError as error:
        message, _, place = str(error).partition(" - at `$")
        raise ManifestInvalid([FieldError(field + place.rstrip("`"), message)]) from error
