"""The virtual node keeps all that it makes in Veil in one namespace, and marks it as its own."""

import hashlib
from typing import Self

from veil.base.types import Obj
from veil.client.api import ApiClient
from veil.client.kinds import CORE_NAMESPACES, PODS, Resource
from veil.client.kubeconfig import KubeConfig
from veil.client.mirror import Mirror
from veil.features.virtual_node.cluster import WatchScope
from veil.features.virtual_node.kinds import DRIVER

_MARK = f"{DRIVER}/made-by"


class RemoteNamespace:
    """Holds the client of the home node, and the namespace's Pods by name.

    ``mark`` keeps two virtual nodes that share the namespace from deleting each other's Pods as orphans.
    """

    def __init__(self, config: KubeConfig, client: ApiClient, mark: str) -> None:
        self.config = config
        self.mark = mark
        self.name = config.namespace
        self.client = client
        self.pods = Mirror(WatchScope(self.client, self.name), PODS)

    @classmethod
    async def of_node(cls, config: KubeConfig, kubernetes: ApiClient, node_name: str) -> Self:
        """Derives the mark from the cluster and the Node's name, so that a later installation there adopts what is left."""
        cluster_id = (await kubernetes.get(CORE_NAMESPACES, "kube-system"))["metadata"]["uid"]
        return cls(config, ApiClient(config), hashlib.sha256(f"{cluster_id}/{node_name}".encode()).hexdigest()[:16])

    def marked(self, resource: Resource, obj: Obj) -> Obj:
        """Returns ``obj`` as it is sent."""
        annotations = obj["metadata"].get("annotations", {}) | {_MARK: self.mark}
        metadata = obj["metadata"] | {"namespace": self.name, "annotations": annotations}
        return obj | {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": metadata}

    def is_own(self, obj: Obj) -> bool:
        return bool(obj["metadata"].get("annotations", {}).get(_MARK) == self.mark)

    async def own(self, resource: Resource) -> list[Obj]:
        """Returns the objects of a kind that this virtual node has made."""
        return [obj for obj in (await self.client.list(resource, self.name))["items"] if self.is_own(obj)]

    async def create(self, resource: Resource, obj: Obj) -> Obj:
        return await self.client.create(resource, self.marked(resource, obj), self.name)

    async def add_ephemeral(self, name: str, container: Obj) -> Obj:
        """Gives a Pod an ephemeral container unless it has one of that name, and returns the Pod."""
        pod = await self.client.get(PODS, name, self.name)
        before = pod["spec"].get("ephemeralContainers", [])
        if any(other["name"] == container["name"] for other in before):
            return pod
        change = {"spec": {"ephemeralContainers": [*before, container]}}
        return await self.client.patch(PODS, name, change, self.name, subresource="ephemeralcontainers")
