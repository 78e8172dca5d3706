"""A namespace that only stores and watches objects. What a scheduler or a kubelet would do, the test does."""

import asyncio
import itertools
import json
from collections.abc import AsyncIterator, Callable
from copy import deepcopy
from typing import Any

from veil.base.types import Obj
from veil.client.answers import Change
from veil.client.kinds import Resource
from veil.client.requests import Call
from veil.errors import AlreadyExists, Conflict, NotFound, RuntimeUnavailable
from veil.features.kubernetes_member.kinds import CONTROLLERS, PODS


def _merged(obj: Any, change: Any) -> Any:
    if isinstance(obj, dict) and isinstance(change, dict):
        return obj | {key: _merged(obj.get(key), value) for key, value in change.items()}
    return deepcopy(change)


def _chosen(obj: Obj, labels: str) -> bool:
    has = {f"{key}={value}" for key, value in obj["metadata"].get("labels", {}).items()}
    return set(filter(None, labels.split(","))) <= has


class StoredNamespace:
    name = "member"

    def __init__(self) -> None:
        self.objects: dict[tuple[Resource, str], Obj] = {}
        self.requests: list[tuple[str, str]] = []
        """The verb and the name or plural of each."""
        self.before: Callable[[str, str], None] = lambda verb, what: None
        """Called before each request: it may change objects, or raise."""
        self._is_away = False
        self._versions = itertools.count(1)
        self._watches: list[tuple[Resource, asyncio.Queue[Change | None]]] = []

    # what the test does

    def set_away(self, is_away: bool) -> None:
        self._is_away = is_away
        for _, queue in self._watches if is_away else ():
            queue.put_nowait(None)

    def all(self, resource: Resource, labels: str = "") -> list[Obj]:
        return [obj for (kind, _), obj in self.objects.items() if kind == resource and _chosen(obj, labels)]

    def put(self, resource: Resource, change: Obj) -> Obj:
        version, key = str(next(self._versions)), (resource, change["metadata"]["name"])
        obj = _merged(self.objects.get(key, {"metadata": {"uid": version}}), change)
        obj["metadata"]["resourceVersion"] = version
        self.objects[key] = obj
        self._tell(resource, Change("MODIFIED", obj))
        return obj

    def drop(self, resource: Resource, name: str) -> None:
        self._tell(resource, Change("DELETED", self.objects.pop((resource, name))))

    # what the node and the guard do

    async def find(self, resource: Resource, name: str) -> Obj | None:
        self._ask("get", name)
        return self.objects.get((resource, name))

    async def list(self, resource: Resource, *, labels: str = "") -> Obj:
        self._ask("list", resource.plural)
        return {"items": self.all(resource, labels), "metadata": {"resourceVersion": "0"}}

    async def watch(self, resource: Resource, *, since: str, labels: str = "") -> AsyncIterator[Change]:
        watch = (resource, asyncio.Queue[Change | None]())
        self._watches.append(watch)
        try:
            while change := await watch[1].get():
                yield change
        finally:
            self._watches.remove(watch)
        raise RuntimeUnavailable("away")

    async def create(self, resource: Resource, obj: Obj, *, dry_run: bool = False) -> Obj:
        self._ask("create", name := obj["metadata"]["name"])
        if (resource, name) in self.objects:
            raise AlreadyExists(name)
        return self.put(resource, obj)

    async def apply(self, resource: Resource, obj: Obj) -> Obj:
        self._ask("apply", obj["metadata"]["name"])
        return self.put(resource, obj)

    async def patch(self, resource: Resource, name: str, change: Any) -> Obj:
        self._ask("patch", name)
        if (resource, name) not in self.objects:
            raise NotFound(name)
        version = self.objects[resource, name]["metadata"]["resourceVersion"]
        if change.get("metadata", {}).get("resourceVersion", version) != version:
            raise Conflict(name)
        return self.put(resource, _merged(change, {"metadata": {"name": name}}))

    async def delete(self, resource: Resource, name: str, *, uid: str = "", grace_s: int | None = None) -> None:
        self._ask("delete", name)
        if (obj := self.objects.get((resource, name))) is not None:
            if uid not in ("", obj["metadata"]["uid"]):
                raise Conflict(name)
            self.drop(resource, name)

    async def send(self, call: Call) -> Obj:
        """Knows the guard's two requests."""
        if call.method == "DELETE":
            self._ask("deletecollection", PODS.plural)
            for pod in self.all(PODS, call.query["labelSelector"]):
                self.drop(PODS, pod["metadata"]["name"])
            return {}
        plural, name, *_ = call.path.partition(f"/{self.name}/")[2].split("/")
        (resource,) = (one for one in CONTROLLERS.values() if one.plural == plural)
        return await self.patch(resource, name, json.loads(call.body or b""))

    def _ask(self, verb: str, what: str) -> None:
        if self._is_away:
            raise RuntimeUnavailable("away")
        self.requests.append((verb, what))
        self.before(verb, what)

    def _tell(self, resource: Resource, change: Change) -> None:
        for watched, queue in self._watches:
            if watched == resource:
                queue.put_nowait(change)
