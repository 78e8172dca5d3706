"""Compares what a user wants to do with the rules of roles, by the meaning that Kubernetes' RBAC gives them."""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import product

import msgspec

ANY = "*"


@dataclass(frozen=True, slots=True, kw_only=True)
class ApiAction:
    """Says what a request does: a verb with a resource, or with a ``path`` that names none."""

    verb: str
    group: str = ""
    resource: str = ""
    subresource: str = ""
    namespace: str = ""
    """Is empty for all namespaces at once, and for a resource that has no namespace."""
    name: str = ""
    path: str = ""

    @property
    def full_resource(self) -> str:
        """Returns the resource as rules name it, such as ``pods/log``."""
        return f"{self.resource}/{self.subresource}" if self.subresource else self.resource

    def __str__(self) -> str:
        if self.path:
            return f'{self.verb} path "{self.path}"'
        named = f' named "{self.name}"' if self.name else ""
        where = f'in the namespace "{self.namespace}"' if self.namespace else "at the cluster scope"
        return f'{self.verb} resource "{self.full_resource}"{named} in API group "{self.group}" {where}'


class RoleRule(msgspec.Struct, frozen=True, kw_only=True, rename="camel", omit_defaults=True, forbid_unknown_fields=True):
    """Holds one entry of a role's ``rules``."""

    verbs: tuple[str, ...]
    api_groups: tuple[str, ...] = ()
    resources: tuple[str, ...] = ()
    resource_names: tuple[str, ...] = ()
    paths: tuple[str, ...] = msgspec.field(default=(), name="nonResourceURLs")

    def allows(self, action: ApiAction) -> bool:
        """True if the rule covers ``action``. A ``*`` in the action is covered by a ``*`` alone."""
        if ANY not in self.verbs and action.verb not in self.verbs:
            return False
        if action.path:
            return any(
                pattern == action.path or (pattern.endswith(ANY) and action.path.startswith(pattern.rstrip(ANY)))
                for pattern in self.paths
            )
        spellings = (ANY, action.full_resource, *([f"{ANY}/{action.subresource}"] if action.subresource else []))
        return (
            (ANY in self.api_groups or action.group in self.api_groups)
            and any(spelling in self.resources for spelling in spellings)
            and (not self.resource_names or (bool(action.name) and action.name in self.resource_names))
        )

    @property
    def action_count(self) -> int:
        """Returns how many actions :meth:`actions` yields."""
        return len(self.verbs) * (len(self.api_groups) * len(self.resources) * (len(self.resource_names) or 1) + len(self.paths))

    def actions(self, namespace: str) -> Iterator[ApiAction]:
        """Yields each single permission that the rule gives."""
        for verb, group, full_resource, name in product(
            self.verbs, self.api_groups, self.resources, self.resource_names or ("",)
        ):
            resource, _, subresource = full_resource.partition("/")
            yield ApiAction(verb=verb, group=group, resource=resource, subresource=subresource, namespace=namespace, name=name)
        for verb, path in product(self.verbs, self.paths):
            yield ApiAction(verb=verb, path=path)
