"""A Kubernetes namespace in memory, as far as the network's parts use it, and what their tests want of it."""

import copy
import itertools
from collections.abc import AsyncIterator, Callable
from typing import Any

from veil.base.types import Generation, Obj, ReplicaKey
from veil.client.answers import Change
from veil.client.kinds import Resource
from veil.errors import InvalidInput
from veil.features.kubernetes_member.kinds import SERVICES
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.services.state import Replica, Service, ServiceBackend
from veil.model.wire.objects import Resources, object_id


class StoredObjects:
    """Implements NamespaceObjects without watches. ``admit`` may change or refuse what is written."""

    def __init__(self) -> None:
        self.objects: dict[tuple[str, str], Obj] = {}
        self.writes = 0
        self.admit: Callable[[Resource, Obj], None] = lambda resource, obj: None
        self.taken: set[str] = set()
        """Addresses of other namespaces' Services."""
        self._numbers = itertools.count(1)

    def of(self, resource: Resource) -> dict[str, Obj]:
        return {name: obj for (kind, name), obj in self.objects.items() if kind == resource.kind}

    async def find(self, resource: Resource, name: str) -> Obj | None:
        return self.of(resource).get(name)

    async def list(self, resource: Resource, *, labels: str = "") -> Obj:
        label, _, value = labels.partition("=")
        return {"items": [copy.deepcopy(one) for one in self.of(resource).values() if one["metadata"]["labels"][label] == value]}

    def watch(self, resource: Resource, *, since: str, labels: str = "") -> AsyncIterator[Change]:
        raise NotImplementedError

    async def create(self, resource: Resource, obj: Obj, *, dry_run: bool = False) -> Obj:
        return await self.apply(resource, obj)

    async def apply(self, resource: Resource, obj: Obj) -> Obj:
        obj, name = copy.deepcopy(obj), obj["metadata"]["name"]
        self.admit(resource, obj)
        if resource == SERVICES:
            if obj["spec"].get("clusterIP") in self.taken:
                raise InvalidInput("provided IP is already allocated")
            had = self.of(SERVICES).get(name, obj)["spec"].get("clusterIP")
            obj["spec"]["clusterIP"] = had or f"10.96.0.{next(self._numbers)}"
        self.objects[resource.kind, name] = obj
        self.writes += 1
        return copy.deepcopy(obj)

    async def patch(self, resource: Resource, name: str, change: Any) -> Obj:
        raise NotImplementedError

    async def delete(self, resource: Resource, name: str, *, uid: str = "", grace_s: int | None = None) -> None:
        self.objects.pop((resource.kind, name), None)
        self.writes += 1


def instance(namespace: str, workload: str = "web", *, own: bool = False, **spec: Any) -> DesiredInstance:
    return DesiredInstance(
        key=ReplicaKey(object_id(namespace, workload), Generation(1), 0),
        namespace=namespace,
        workload=workload,
        spec={"containers": [{"name": "main"}], "network": "bridge"} | spec,
        resources=Resources(containers={}),
        own=own,
    )


def named(called: str, *ports: int, udp: tuple[int, ...] = (), replicas: int = 0) -> Service:
    namespace, name = called.split("/")
    ready = tuple(Replica(b"p" * 32, 1, number) for number in range(replicas))
    behind = ServiceBackend(name=name, object_id=object_id(namespace, name), targets=ports, udp_targets=udp, ready=ready)
    return Service(namespace=namespace, name=name, ports=ports, udp_ports=udp, workloads=(behind,))
