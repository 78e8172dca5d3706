"""Two home nodes and a third node, each with its real verbs, writer and reader, on a chain in memory."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from tests.unit.node.records.home import YOU, Home, a_home
from veil.api.kinds import BARE_POD, KINDS
from veil.api.targets import Options, RequestTarget
from veil.base.identity import peer_id_text
from veil.base.types import Obj
from veil.client.requests import MERGE
from veil.model.wire.compatibility import SHARED_METADATA
from veil.node.owners.collector import GarbageCollector

HOLD = "example.org/hold"


def config(name: str) -> Obj:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"a": "1"}}


def pod(name: str) -> Obj:
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {"containers": [{"name": "a", "image": "b"}]}}


def namespace(name: str) -> Obj:
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}


def reference(owner: Obj, **more: Any) -> Obj:
    metadata = owner["metadata"]
    return {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": metadata["name"], "uid": metadata["uid"], **more}


def where(obj: Obj) -> RequestTarget:
    kind = next(one for one in (BARE_POD, *KINDS) if one.resource.kind == obj["kind"])
    return RequestTarget(kind=kind, namespace="default" * kind.resource.namespaced, name=obj["metadata"]["name"])


class Client:
    """Asks one node."""

    def __init__(self, home: Home) -> None:
        self.home, self.verbs, self.store = home, home.verbs, home.store
        self.peer = peer_id_text(home.node.identity.peer_id)

    async def create(self, obj: Obj, **metadata: Any) -> Obj:
        return (await self.verbs.create(YOU, where(obj), obj | {"metadata": obj["metadata"] | metadata}, Options())).object

    async def patch(self, obj: Obj, rest: Obj | None = None, **metadata: Any) -> Obj:
        return (await self.verbs.patch(YOU, where(obj), MERGE, {"metadata": metadata, **(rest or {})}, Options())).object

    async def delete(self, obj: Obj, **options: Any) -> None:
        await self.verbs.delete(YOU, where(obj), Options(**options), {})

    def stored(self, obj: Obj) -> Obj:
        """Returns nothing for an object that is gone."""
        return self.store.find(where(obj).kind.stored, where(obj).namespace, where(obj).name) or {}

    def metadata(self, obj: Obj) -> Obj:
        return self.verbs.read(YOU, where(obj))["metadata"] if self.stored(obj) else {}


class Homes:
    def __init__(self, home: Home) -> None:
        self.world = home.world
        self.all = [Client(home), *(Client(Home(self.world, node)) for node in self.world.others)]
        self.first, self.second, self.outsider = self.all
        self.collector = GarbageCollector(
            home.store, home.node.projection, home.writer, acts=lambda name: True, complete_view=home.complete_view
        )

    async def read(self) -> None:
        for client in self.all:
            await client.home.read()

    async def sync(self) -> None:
        """Collects garbage until nothing is written."""
        for _ in range(10):
            await self.read()
            blocks = len(self.world.ledger.blocks)
            await self.collector.sync()
            if blocks == len(self.world.ledger.blocks):
                return
        raise AssertionError("the collector never stops writing")

    async def move_to(self, *clients: Client) -> None:
        await self.first.patch(namespace("default"), {"spec": {"homePeers": [one.peer for one in clients]}})
        await self.read()


@asynccontextmanager
async def two_homes() -> AsyncIterator[Homes]:
    async with a_home(SHARED_METADATA.since) as home:
        homes = Homes(home)
        await homes.move_to(homes.first, homes.second)
        yield homes
