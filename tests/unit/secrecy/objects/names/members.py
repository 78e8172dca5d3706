"""Four members around the namespace `default`, whose names are hidden."""

import shutil
from pathlib import Path

from tests.unit.node.records.home import YOU, Home
from tests.unit.secrecy.objects.world import World, namespace
from veil.api.targets import Options, parse_target
from veil.base.types import Address, Obj
from veil.client.requests import APPLY
from veil.cluster.chain.records import Right
from veil.cluster.channel.remarks import remarks_heard
from veil.model.wire.objects import namespace_id

SPACE, DEFAULT = namespace_id("default"), parse_target("/api/v1/namespaces/default")
OTHERS = {2: Address("0x" + "22" * 20), 3: Address("0x" + "33" * 20)}


class Members:
    """The owner operates ``home`` and ``sibling``. ``partner`` and ``stranger`` begin without any right."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.home, self.sibling, self.partner, self.stranger = self.running = [Home(world, node) for node in world.nodes]

    async def sync(self) -> None:
        """Runs the loops for keys, and the readers."""
        for member in (*self.running, *self.running):
            await self.world.settle()
            await member.node.name_keys.sync()
            await member.read()
            await member.node.writer.name_keys.sync()
            await member.node.name_keys.sweep()

    async def grant(self, right: Right) -> None:
        await self.home.node.chain.set_access(SPACE, self.partner.node.chain.operator, right)
        await self.sync()

    async def set_home(self, member: Home) -> None:
        await self.home.node.chain.set_home_peers(SPACE, (member.node.identity.peer_id,))
        await self.sync()

    def stop(self, *members: Home) -> None:
        for member in members:
            self.world.network.kill(member.node.identity.peer_id)
            self.running.remove(member)

    async def restart(self, member: Home, *, with_keys: bool) -> Home:
        if not with_keys:
            shutil.rmtree(self.folder(member))
        again = Home(self.world, await self.world.restart(self.world.nodes.index(member.node)))
        self.running[self.running.index(member)] = again
        await self.sync()
        return again

    def folder(self, member: Home) -> Path:
        assert self.world.directory is not None
        return self.world.directory / member.node.identity.peer_id.hex()

    async def apply_namespace(self, labels: dict[str, str] | None = None, **spec: object) -> list[str]:
        wanted: Obj = namespace() | {"apiVersion": "v1", "spec": spec}
        wanted["metadata"]["labels"] = labels or {}
        with remarks_heard() as heard:
            await self.home.verbs.patch(YOU, DEFAULT, APPLY, wanted, Options(manager="test"))
        await self.sync()
        return heard

    async def delete_namespace(self) -> None:
        await self.home.verbs.delete(YOU, DEFAULT, Options(), {})
        await self.sync()


def names(member: Home, kind: str = "Workload") -> list[str]:
    return [obj["metadata"]["name"] for obj in member.store.list(kind)]


def labelled(obj: Obj, **labels: str) -> Obj:
    return obj | {"metadata": obj["metadata"] | {"labels": labels}}
