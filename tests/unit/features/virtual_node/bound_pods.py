"""Pods as the scheduler hands them to the virtual node, and an API that a test can take away."""

import asyncio
import json
from collections.abc import AsyncIterator
from copy import deepcopy

from veil.base.types import Obj
from veil.client.answers import Change
from veil.client.kinds import Resource
from veil.client.requests import Call
from veil.errors import AlreadyExists, Conflict, NodeUnavailable
from veil.model.kube_rules.patches import merge

UID = "0b0e7a52-6c1f-4b0c-9d55-0123456789ab"


def bound_pod(main: Obj | None = None, **spec: object) -> Obj:
    return {
        "metadata": {"name": "web", "namespace": "shop", "uid": UID, "labels": {"app": "web"}},
        "spec": {"runtimeClassName": "veil", "containers": [{"name": "main", "image": "web:1"} | (main or {})], **spec},
        "status": {"phase": "Pending"},
    }


def reported(phase: str, state: Obj, restarts: int = 0) -> Obj:
    """Returns a remote Pod's status."""
    return {
        "phase": phase,
        "containerStatuses": [{"name": "main", "ready": "running" in state, "restartCount": restarts, "state": state}],
    }


class FaultyApi:
    """Holds objects by name, as far as the reconciler's faults need it. tests/virtual_node has the real ones."""

    def __init__(self, *objects: Obj) -> None:
        self.objects = {one["metadata"]["name"]: one for one in objects}
        self.created: list[Obj] = []
        self.is_away = False
        self.loses_answers = False
        self._changes: list[Change] = []

    def put(self, obj: Obj) -> Obj:
        obj = deepcopy(obj)
        obj["metadata"]["resourceVersion"] = str(len(self._changes) + 1)
        self.objects[obj["metadata"]["name"]] = obj
        self._changes.append(Change("MODIFIED", obj))
        return obj

    def drop(self, name: str) -> None:
        self._changes.append(Change("DELETED", self.objects.pop(name)))

    def terminate(self, name: str, grace_s: int) -> None:
        marks = {"deletionTimestamp": "now", "deletionGracePeriodSeconds": grace_s}
        self.put(self.objects[name] | {"metadata": self.objects[name]["metadata"] | marks})

    async def find(self, resource: Resource, name: str, namespace: str = "") -> Obj | None:
        self._answer()
        return self.objects.get(name)

    async def list(self, resource: Resource, namespace: str, **selectors: str) -> Obj:
        self._answer()
        items = [one for one in self.objects.values() if one.get("kind", "Pod") == resource.kind]
        return {"items": items, "metadata": {"resourceVersion": len(self._changes)}}

    async def watch(self, resource: Resource, namespace: str, *, since: str, **options: object) -> AsyncIterator[Change]:
        told = int(since)
        while True:
            await asyncio.sleep(1)
            self._answer()
            for change in self._changes[told:]:
                told += 1
                yield change

    async def create(self, resource: Resource, obj: Obj, namespace: str) -> Obj:
        self._answer()
        if obj["metadata"].get("name") in self.objects:
            raise AlreadyExists("it exists")
        self.created.append(obj)
        if resource.kind == "Pod":
            obj = self.put(obj | {"metadata": obj["metadata"] | {"uid": "remote"}, "status": {"phase": "Pending"}})
        if self.loses_answers:
            raise NodeUnavailable("the answer is lost")
        return obj

    async def update(self, resource: Resource, obj: Obj, *, subresource: str) -> Obj:
        self._answer()
        if self.objects.get(obj["metadata"]["name"], {}).get("metadata") != obj["metadata"]:
            raise Conflict("it has changed")
        return self.put(obj)

    async def get(self, resource: Resource, name: str, namespace: str) -> Obj:
        self._answer()
        return self.objects[name]

    async def patch(self, resource: Resource, name: str, change: Obj, namespace: str, *, subresource: str) -> Obj:
        self._answer()
        return self.put(merge(self.objects[name], change))

    async def send(self, deletion: Call) -> None:
        self._answer()
        name, grace_s = deletion.path.rpartition("/")[2], json.loads(deletion.body or "")["gracePeriodSeconds"]
        if name in self.objects and grace_s:
            self.terminate(name, grace_s)
        elif name in self.objects:
            self.drop(name)

    def _answer(self) -> None:
        if self.is_away:
            raise NodeUnavailable("it is away")
