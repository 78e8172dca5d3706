"""Does a sync's work at the API: reads what there is, tries objects without writing, writes and removes them in groups."""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from typing import Protocol, TypeVar

from veil.base.types import Obj
from veil.client.kinds import GROUP, NAMESPACES, RESOURCES, Resource
from veil.errors import NotFound, VeilError
from veil.features.gitops.owned_fields import SYNC
from veil.features.gitops.owner import Identity
from veil.model.manifest.schemas import ANCHORED_KINDS, identity_of
from veil.model.manifest.withheld import WITHHELD, withheld_from

AT_ONCE = 16
"""How many requests are under way for one source at most."""

CONTENT_KINDS = ("ConfigMap", "Secret")

T = TypeVar("T")


class SyncApi(Protocol):
    """Says what a sync needs from an API (:class:`veil.client.api.ApiClient`)."""

    async def find(self, resource: Resource, name: str, namespace: str = "") -> Obj | None: ...

    async def list(self, resource: Resource, namespace: str = "", *, labels: str = "", fields: str = "") -> Obj: ...

    async def create(self, resource: Resource, obj: Obj, namespace: str = "", *, dry_run: bool = False) -> Obj: ...

    async def update(
        self, resource: Resource, obj: Obj, *, subresource: str = "", dry_run: bool = False, written_as: str = ""
    ) -> Obj: ...

    async def apply(
        self, resource: Resource, obj: Obj, *, manager: str, force: bool = False, dry_run: bool = False, written_as: str = ""
    ) -> Obj: ...

    async def patch(self, resource: Resource, name: str, change: Obj, namespace: str = "", *, subresource: str = "") -> Obj: ...

    async def delete(self, resource: Resource, name: str, namespace: str = "", *, uid: str = "") -> Obj: ...


def resource_of(kind: str) -> Resource:
    """Returns the resource of a kind that users write."""
    return next(resource for resource in RESOURCES if (resource.group, resource.kind) == (GROUP, kind))


def stored_specs(listed: Mapping[str, Iterable[Obj]]) -> dict[str, Obj]:
    """Returns the specs of objects by ``KIND/NAME``. One that this node cannot read is marked: it must not pass for empty."""
    specs = {}
    for kind, objects in listed.items():
        for obj in objects:
            specs[f"{kind}/{obj['metadata']['name']}"] = (
                {WITHHELD: True} if "spec" in withheld_from(obj) else obj.get("spec") or {}
            )
    return specs


class ObjectLookup(Protocol):
    """Looks one object up, as a :class:`SyncApi` does."""

    async def find(self, resource: Resource, name: str, namespace: str = "") -> Obj | None: ...


def owned_by(operator: str, api: ObjectLookup) -> Callable[[str], Awaitable[bool]]:
    """Returns a test of whether a namespace belongs to ``operator``, or to its organisation.

    Without an operator the controllers run outside a node, and the account that runs them owns all.
    """

    async def owns(namespace: str) -> bool:
        stored = await api.find(NAMESPACES, namespace) if operator else None
        accounts = ((stored or {}).get("status") or {}).get("ownerAccounts", ())
        return not operator or operator.lower() in map(str.lower, accounts)

    return owns


class Cluster:
    """Reads and writes the objects that sources describe, through one API."""

    def __init__(self, api: SyncApi) -> None:
        self._api = api

    async def read(self, namespaces: Collection[str]) -> dict[Identity, Obj]:
        """Returns everything that a commit could describe in these namespaces, and the objects that have no namespace."""
        queries = [
            (resource, namespace)
            for resource in map(resource_of, ANCHORED_KINDS)
            for namespace in (sorted(namespaces) if resource.namespaced else [""])
        ]
        lists = await asyncio.gather(*(self.listed(*query) for query in queries))
        return {identity_of(obj): obj for items in lists for obj in items}

    async def contents(self, namespace: str) -> dict[str, Obj]:
        """Returns what :func:`stored_specs` does, for one namespace."""
        return stored_specs({kind: await self.listed(resource_of(kind), namespace) for kind in CONTENT_KINDS})

    async def listed(self, resource: Resource, namespace: str) -> list[Obj]:
        """Returns the objects of one kind. An API that does not serve a kind has none of it."""
        try:
            items: list[Obj] = (await self._api.list(resource, namespace))["items"]
        except NotFound:
            return []
        return [{"apiVersion": resource.api_version, "kind": resource.kind, **obj} for obj in items]

    async def apply(self, obj: Obj, *, written_as: str, dry_run: bool = False) -> Obj:
        """Applies ``obj``, also over fields that others have set, and returns the result. Raises the API's refusal."""
        return await self._api.apply(
            resource_of(obj["kind"]), obj, manager=SYNC, force=True, dry_run=dry_run, written_as=written_as
        )

    async def update(self, obj: Obj) -> Obj:
        """Writes back an object that was read."""
        return await self._api.update(resource_of(obj["kind"]), obj)

    async def remove(self, identity: Identity, uid: str) -> bool:
        """Deletes the object, and returns whether the API says that it is gone.

        If an object with another uid has the name by then, ours counts as gone.
        """
        kind, namespace, name = identity
        resource = resource_of(kind)
        try:
            await self._api.delete(resource, name, namespace, uid=uid)
        except NotFound:
            return True
        live = await self._api.find(resource, name, namespace)
        return live is None or live["metadata"].get("uid") != uid


async def together(
    work: Callable[[Identity], Awaitable[T]], identities: Iterable[Identity]
) -> tuple[dict[Identity, T], Mapping[Identity, VeilError]]:
    """Runs ``work`` for each object, AT_ONCE at a time. Returns the results and the errors, each by identity."""
    slots = asyncio.Semaphore(AT_ONCE)  # noqa: TID251 - only one source's objects fill it
    results: dict[Identity, T] = {}
    errors: dict[Identity, VeilError] = {}

    async def run_one(identity: Identity) -> None:
        async with slots:
            try:
                results[identity] = await work(identity)
            except VeilError as error:
                errors[identity] = error

    async with asyncio.TaskGroup() as group:
        for identity in identities:
            group.create_task(run_one(identity))
    return results, errors
