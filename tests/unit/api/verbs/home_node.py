"""A home node with the real API, writer and reader, and a manifest of each kind to write to it."""

import dataclasses
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import yaml

from tests.doubles.api import FakeNode
from tests.unit.secrecy.objects.world import World, cluster, introduce
from veil.api.kinds import KINDS
from veil.api.server import ApiServer
from veil.base.types import Obj
from veil.client.api import ApiClient
from veil.client.kinds import Resource
from veil.model.wire.policy import NEW_CLUSTER, write_policy
from veil.secrecy.access.role_book import RoleBook
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.reader import ChainReader

RICH: list[Obj] = yaml.load(Path(__file__).with_name("rich_manifests.yaml").read_text(), yaml.CSafeLoader)


@dataclasses.dataclass
class HomeNode:
    world: World
    client: ApiClient

    async def read(self, obj: Obj) -> Obj:
        """Returns the object once the node has put it together from the chain."""
        node = self.world.first
        await ChainReader(node.store, node.projection, Contents(node.mesh, node.identity, node.projection), node.mesh).sync()
        resource = resource_of(obj)
        return await self.client.get(resource, obj["metadata"]["name"], _namespace_of(obj))

    async def apply(self, obj: Obj) -> Obj:
        resource = resource_of(obj)
        metadata = obj["metadata"] | ({"namespace": _namespace_of(obj)} if resource.namespaced else {})
        await self.client.apply(resource, obj | {"metadata": metadata}, manager="test")
        return await self.read(obj)


@asynccontextmanager
async def home_node(tmp_path: Path) -> AsyncIterator[HomeNode]:
    async with cluster(1) as world:
        await world.first.chain.set_policy(write_policy(NEW_CLUSTER))
        await introduce(world.first, "home")
        await world.settle()
        served = FakeNode(tmp_path)
        served.roles = RoleBook(tmp_path / "roles", world.first.store, str.encode, served.sources.clock)
        sources = served.sources_with(store=world.first.store, writer=world.first.writer)
        served.server = ApiServer(sources, served.access_log)
        await served.start()
        async with served.client() as client:
            yield HomeNode(world, client)
        await served.close()


def resource_of(obj: Obj) -> Resource:
    return next(
        kind.resource for kind in KINDS if (kind.resource.api_version, kind.resource.kind) == (obj["apiVersion"], obj["kind"])
    )


def _namespace_of(obj: Obj) -> str:
    return obj["metadata"].get("namespace", "default") if resource_of(obj).namespaced else ""


def named(obj: Obj) -> str:
    return f"{obj['kind']}/{obj['metadata']['name']}"
