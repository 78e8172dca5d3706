"""Keeps the objects of one kind as the node wants them, and writes only those that differ."""

import hashlib
from collections.abc import Collection

import msgspec

from veil.base.types import Obj
from veil.client.kinds import Resource
from veil.features.kubernetes_member.namespace import NamespaceObjects


class KeptObjects:
    """Remembers the objects of ``resource`` that the selector ``labels`` chooses. Methods raise what the API server says."""

    def __init__(self, namespace: NamespaceObjects, resource: Resource, labels: str) -> None:
        self._namespace = namespace
        self._resource = resource
        self._labels = labels
        self._existing: dict[str, Obj] = {}
        self._written: dict[str, bytes] = {}
        """The digest of what was wanted of each object that is still as it was written."""

    def __contains__(self, name: str) -> bool:
        return name in self._existing

    async def refresh(self) -> None:
        """Reads the objects, so that those which others changed or deleted are written again."""
        listed_objects = {
            obj["metadata"]["name"]: obj for obj in (await self._namespace.list(self._resource, labels=self._labels))["items"]
        }
        self._written = {
            name: digest
            for name, digest in self._written.items()
            if name in listed_objects and listed_objects[name]["spec"] == self._existing[name]["spec"]
        }
        self._existing = listed_objects

    async def put(self, obj: Obj, *, creating: Obj | None = None) -> Obj:
        """Returns the object as the API server has it. ``creating`` has more fields for the ``spec`` of a new one."""
        name = obj["metadata"]["name"]
        digest = hashlib.sha256(msgspec.json.encode(obj)).digest()
        if self._written.get(name) != digest:
            initial_fields = creating if creating and name not in self._existing else {}
            self._existing[name] = await self._namespace.apply(self._resource, obj | {"spec": obj["spec"] | initial_fields})
            self._written[name] = digest
        return self._existing[name]

    async def keep_only(self, names: Collection[str]) -> None:
        """Deletes all others."""
        for name in [name for name in self._existing if name not in names]:
            await self._namespace.delete(self._resource, name)
            del self._existing[name]
            self._written.pop(name, None)
