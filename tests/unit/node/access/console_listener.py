"""A node's console in front of a real API, whose guests are those that a registry in memory names."""

import ssl
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from eth_account import Account

from tests.doubles.api import FakeNode, a_node, a_workload, an_instance
from tests.doubles.clocks import HandClock
from tests.unit.node.world import OPERATOR, World
from veil.base.settings.loading import load_settings, write_settings
from veil.base.types import Address, SystemRandom
from veil.cluster.chain.records import Right
from veil.model.wire.objects import object_id
from veil.node.access.account_sockets import GuestAccounts
from veil.node.access.console import ConsoleListener
from veil.node.access.listeners import Endpoint

SPACE, OTHER = object_id("default", "")[:16], "secret-plans"
VIEWER = Account.create()


class Scene:
    """A node's console in front of a real API; the registry's word comes from ``world``."""

    def __init__(self, world: World, node: FakeNode, directory: Path) -> None:
        values = {"VEIL_NODE_NAME": "berlin", "VEIL_CHAIN_RPC": "http://127.0.0.1:0", "VEIL_CONTRACT_ADDRESS": OPERATOR}
        write_settings(directory, {**values, "VEIL_CONSOLE_LISTEN": "127.0.0.1:0"})
        self.settings = load_settings(directory, {})
        self.endpoint = Endpoint(self.settings)
        self.endpoint.socket = node.socket
        self.world, self.node, self.clock = world, node, HandClock(time.time())
        guests = GuestAccounts(node.server, node.store, world.projection, world.view.access, directory / "guests", OPERATOR)
        self.listener = ConsoleListener(
            self.settings,
            self.endpoint,
            guests,
            chain_id=lambda: 7,
            words=dict,
            access_log=node.access_log,
            clock=self.clock,
            random=SystemRandom(),
        )
        self.trusted = ssl.create_default_context(cadata=self.endpoint.tls.ensure().ca_pem)

    def grant(self, rights: Right) -> None:
        self.world.write(lambda writer: writer.put_rights(SPACE, OPERATOR, Address(VIEWER.address), int(rights)))


@asynccontextmanager
async def opened(directory: Path) -> AsyncIterator[Scene]:
    """With a workload of a namespace that somebody may view, and one of another."""
    world = await World().start()
    await world.namespace(world.identity.peer_id)
    node = FakeNode(directory)
    await node.start()
    scene = Scene(world, node, directory)
    for name in ("default", OTHER):
        for obj in (a_workload("web"), an_instance("web-1-0"), {**a_workload("key"), "kind": "Secret", "spec": {"data": {}}}):
            node.store.put({**obj, "metadata": {**obj["metadata"], "namespace": name}})
    own = a_node("berlin")
    own["status"]["conditions"].append({"type": "DiskFree", "status": "False", "reason": "DiskShort", "message": "5 MiB left"})
    node.store.put(own)
    yield scene
    await scene.listener.close()
    await node.close()
