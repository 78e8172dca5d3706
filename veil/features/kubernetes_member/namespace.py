"""A pod speaks with its cluster's API server through its service account, and about its own namespace alone."""

import os
from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import aclosing, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any, Protocol

import msgspec

from veil.base.types import Obj
from veil.client import requests
from veil.client.answers import Change
from veil.client.api import ApiClient
from veil.client.kinds import Resource
from veil.client.kubeconfig import KubeConfig
from veil.client.mirror import WATCH_S, Watchable
from veil.client.service_account import ACCOUNT, pod_config
from veil.errors import ConfigInvalid, Forbidden, NotFound, RuntimeUnavailable, Unavailable, Untrusted, VeilError
from veil.features.kubernetes_member.kinds import CLAIMS, CONFIG_MAPS
from veil.features.kubernetes_member.marks import OWNER_NAME

FIELD_MANAGER = "veil"


class NamespaceObjects(Watchable, Protocol):
    """Reads and writes the objects of one Kubernetes namespace.

    Methods raise RuntimeUnavailable while the API server does not serve, and Forbidden, NotFound, AlreadyExists, Conflict or
    InvalidInput with Kubernetes' own words, which are for the operator alone.
    """

    async def find(self, resource: Resource, name: str) -> Obj | None: ...

    async def create(self, resource: Resource, obj: Obj, *, dry_run: bool = False) -> Obj: ...

    async def apply(self, resource: Resource, obj: Obj) -> Obj:
        """Creates the object or sets the fields that ``obj`` has, by server-side apply."""
        ...

    async def patch(self, resource: Resource, name: str, change: Any) -> Obj:
        """Merges ``change`` into the object. With a ``metadata.resourceVersion`` it raises Conflict if that is an old one."""
        ...

    async def delete(self, resource: Resource, name: str, *, uid: str = "", grace_s: int | None = None) -> None:
        """Deletes the object, and what it owns in the background. One that is not there is fine."""
        ...


def account_config(environment: Mapping[str, str] = os.environ, account: Path = ACCOUNT) -> KubeConfig:
    """Returns how this pod reaches its API server. Raises ConfigInvalid outside of a pod that has a service account."""
    if (config := pod_config(environment, account)) is None:
        raise ConfigInvalid(
            "VEIL_RUNTIME=kubernetes: this process is not in a pod that has a service account",
            hint="install the node with the chart veil-member: docs/how-to/join-with-a-kubernetes-cluster.md",
        )
    return config


class KubernetesNamespace:
    """Implements :class:`NamespaceObjects` for the namespace of ``config``."""

    def __init__(self, config: KubeConfig) -> None:
        self.config = config
        self.name = config.namespace
        self.client = ApiClient(config)
        """For what stays open, such as logs. Use it within :func:`in_own_words`."""
        self._owners: list[Obj] = []

    async def start_driver(self) -> None:
        """Finds the chart's object that owns what this client makes from now on. Raises RuntimeUnavailable until it is there.

        Claims get no owner: data stays when the chart is removed.
        """
        hint = "`veil doctor` says what is missing; `helm upgrade` restores what the chart makes"
        try:
            owner = await self.find(CONFIG_MAPS, OWNER_NAME)
        except Forbidden as error:
            raise RuntimeUnavailable(f"the node may not read the ConfigMap {OWNER_NAME}", hint=hint) from error
        if owner is None:
            raise RuntimeUnavailable(f"the namespace has no ConfigMap {OWNER_NAME}", hint=hint)
        # `kubectl drain` refuses to evict a pod that has no controller.
        self._owners = [
            {"apiVersion": "v1", "kind": "ConfigMap", "name": OWNER_NAME, "uid": owner["metadata"]["uid"], "controller": True}
        ]

    async def close(self) -> None:
        await self.client.close()

    async def send(self, call: requests.Call) -> Obj:
        """Returns the answer to any request."""
        with in_own_words():
            return await self.client.send(call)

    async def version(self) -> str:
        """Returns the API server's version."""
        return str((await self.send(requests.Call(method="GET", path="/version")))["gitVersion"])

    async def find(self, resource: Resource, name: str) -> Obj | None:
        with in_own_words():
            return await self.client.find(resource, name, self.name)

    async def list(self, resource: Resource, *, labels: str = "") -> Obj:
        return await self.send(requests.listing(resource, self.name, labels=labels))

    async def watch(self, resource: Resource, *, since: str, labels: str = "") -> AsyncIterator[Change]:
        with in_own_words():
            async with aclosing(self.client.watch(resource, self.name, since=since, labels=labels, timeout_s=WATCH_S)) as changes:
                async for change in changes:
                    yield change

    async def create(self, resource: Resource, obj: Obj, *, dry_run: bool = False) -> Obj:
        return await self.send(requests.create(resource, self._complete(resource, obj), self.name, dry_run=dry_run))

    async def apply(self, resource: Resource, obj: Obj) -> Obj:
        return await self.send(requests.apply(resource, self._complete(resource, obj), manager=FIELD_MANAGER, force=True))

    async def patch(self, resource: Resource, name: str, change: Any) -> Obj:
        return await self.send(requests.patch(resource, name, change, self.name))

    async def delete(self, resource: Resource, name: str, *, uid: str = "", grace_s: int | None = None) -> None:
        options: Obj = {"propagationPolicy": "Background"}  # without it a Job leaves its pods behind
        options |= {"preconditions": {"uid": uid}} if uid else {}
        options |= {"gracePeriodSeconds": grace_s} if grace_s is not None else {}
        try:
            await self.send(replace(requests.delete(resource, name, self.name), body=msgspec.json.encode(options)))
        except NotFound:
            return

    def _complete(self, resource: Resource, obj: Obj) -> Obj:
        metadata = obj["metadata"] | ({"namespace": self.name} if resource.namespaced else {})
        if self._owners and resource.namespaced and resource != CLAIMS:
            metadata = {"ownerReferences": self._owners} | metadata
        return obj | {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": metadata}


@contextmanager
def in_own_words() -> Iterator[None]:
    """Raises RuntimeUnavailable, without the server's address, for each error that means the API server does not serve now."""
    try:
        yield
    except VeilError as error:
        if isinstance(error, Unavailable | Untrusted) or type(error) is VeilError or error.reason == "InternalError":
            raise RuntimeUnavailable("the container runtime does not answer") from error
        raise
