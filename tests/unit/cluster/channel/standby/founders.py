"""Three organisations with a standby channel, on a chain whose pool keeps what a standstill catches.

Alpha has a second machine. By default all own the namespace through a role, and its only home node is alpha's first machine.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, closing, suppress
from functools import partial
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

from tests.doubles.clocks import LoopClock
from tests.unit.cluster.channel.world import CONTRACT, SPACE, WORKLOAD, Node, World, envelope
from veil.base.types import Address, Generation, ObjectId, PeerId
from veil.cluster.chain.events.projector import follow
from veil.cluster.chain.ports import NamespaceOwnerChanged, OrganisationChanged
from veil.cluster.chain.records import ObjectState, role_id
from veil.cluster.chain.standstill import Standstill
from veil.cluster.chain.transactions.object_batches import OBJECTS_MAX
from veil.cluster.channel.catching_up import HEADS
from veil.cluster.channel.channel import Channel, ChannelChain
from veil.cluster.channel.journal import ChannelJournal
from veil.cluster.channel.spreading import CERTIFIED
from veil.cluster.channel.standby.positions import POSITION
from veil.cluster.mesh.ports import PeerState
from veil.errors import DeadlineExceeded, Refused
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.wire.channel import HeadsAnswer, Position, PositionQuestion
from veil.model.wire.codec import decode, digest, encode
from veil.model.wire.objects import object_id
from veil.model.wire.policy import NEW_CLUSTER, changed, write_policy
from veil.node.channel import ChannelSwitch

STANDBY = changed(NEW_CLUSTER, {"channel": bytes.fromhex(CONTRACT[2:]), "channel_standby": True})
BLOCK_S = 1.5


class PooledChain:
    """Mines a machine's transaction after BLOCK_S, or with the first block after the standstill that catches it."""

    def __init__(self, machine: Machine) -> None:
        self._machine, self._chain = machine, machine.node.chain
        self.object_state = self._chain.object_state
        self.apply_object = partial(self._send, self._chain.apply_object)
        self.delete_object = partial(self._send, self._chain.delete_object)
        self.remove_finalizer = partial(self._send, self._chain.remove_finalizer)

    async def apply_in_order(self, kind: int, where: ObjectId, state: ObjectState, envelopes: list[bytes], **more: int) -> int:
        for first in range(0, len(envelopes), OBJECTS_MAX):
            chunk = envelopes[first : first + OBJECTS_MAX]
            state = ObjectState(await self._send(self._chain.apply_in_order, kind, where, state, chunk, **more), exists=True)
        return state.generation

    async def _send(self, call: Any, *arguments: Any, **more: Any) -> Any:
        if self._machine.standstill is not None:
            raise self._machine.standstill.refusal()
        await asyncio.sleep(BLOCK_S)
        if self._chain.ledger.standstill is None:
            return await call(*arguments, **more)
        self._machine.pool.append(partial(call, *arguments, **more))
        raise DeadlineExceeded("it may still be mined")


class Machine:
    """Runs a node's channel as the node does."""

    def __init__(self, node: Node) -> None:
        self.node, self.standstill, self.caught_up = node, None, False
        self.pool: list[Callable[[], Awaitable[object]]] = []
        self.chain: Any = PooledChain(self)

    async def start(self) -> None:
        node, self.caught_up = self.node, False
        self.projection = node.projection = Projection(None, node.chain.cluster)
        self.switch = ChannelSwitch(
            directory=node.directory,
            chain=self.chain,
            projection=self.projection,
            make=self._make,
            caught_up=lambda: self.caught_up,
            reach_head=self._is_at_head,
        )
        self.projection.subscribe(self.switch.follow_policy)
        self._following = asyncio.create_task(follow(node.chain, self.projection))
        await self.projection.wait_until(lambda: self.projection.head()[0] == node.chain.ledger.state.head.rv, 5)
        await self.switch.catch_up()
        self.caught_up = True
        self.switch.follow_policy()

    async def _is_at_head(self) -> bool:
        return self.projection.head()[0] == self.node.chain.ledger.state.head.rv

    def _make(self, path: Path, address: Address) -> Channel:
        node = self.node
        chain = ChannelChain(
            address=address,
            chain_id=31337,
            registry=self.chain,
            contract=node.contract,
            signer=node.signer,
            standstill=lambda: self.standstill,
        )
        self.channel = Channel(
            path=path, chain=chain, mesh=node.mesh, projection=self.projection, clock=LoopClock(1_800_000_000.0)
        )
        return self.channel

    async def stop(self) -> None:
        self._following.cancel()
        await asyncio.wait([self._following])
        self.node.mesh._handlers.clear()
        await self.switch.close()
        self.projection.close()

    async def restart(self, *, without_disk: bool = False) -> None:
        await self.stop()
        for path in self.node.directory.glob("channel-*") if without_disk else ():
            path.unlink()
        await self.start()

    def hide_ledgers(self) -> None:
        """Lies from now on: it confirms each copy, and keeps none."""

        async def confirm(sender: PeerId, payload: bytes) -> bytes:
            head = decode(payload, PositionQuestion).head
            update = digest(head.update) if head else b""
            return encode(Position(number=0, update=update, is_open=False, is_current=True, events=0, stands=True))

        answers = {CERTIFIED: b"", HEADS: encode(HeadsAnswer(heads=()))}
        self.node.mesh._handlers |= {protocol: AsyncMock(return_value=answer) for protocol, answer in answers.items()}
        self.node.mesh._handlers[POSITION] = confirm
        self.channel.catching_up.read = AsyncMock()

    def see(self, standstill: Standstill | None) -> None:
        self.standstill = standstill
        self.switch.follow_policy()

    def row(self, name: str = "web") -> ObjectRow | None:
        return self.projection.object(WORKLOAD, object_id("default", name))

    async def write(self, name: str, data: bytes, **more: int) -> ObjectRow | None:
        """Applies ``data``, or deletes the object if that is empty. Returns what the machine then sees."""
        row, where = self.row(name), object_id("default", name)
        expected = Generation(row.generation if row else 0)
        if data:
            await self.switch.apply_object(WORKLOAD, where, expected, data, **more)
        else:
            await self.switch.delete_object(WORKLOAD, where, expected)
        await asyncio.sleep(0.01)
        return self.row(name)

    async def apply(self, version: int = 0, replicas: int = 1, name: str = "web") -> ObjectRow | None:
        return await self.write(name, envelope(name, body=version.to_bytes(32, "big"), replicas=replicas))

    async def delete(self, name: str = "web") -> None:
        await self.write(name, b"")


def essence(row: ObjectRow | None) -> tuple[int, int, bytes] | None:
    """Returns what replicas and clients depend on."""
    return None if row is None else (row.generation, row.template_generation, row.envelope)


class Founders:
    def __init__(self, world: World) -> None:
        self.world, self.ledger = world, world.ledger
        self.machines = [Machine(node) for node in world.nodes]
        self.alpha, self.beta, self.gamma, self.second = self.machines
        self.off: Machine | None = None

    def cut_off(self, machine: Machine) -> None:
        self.off = machine
        self.world.away(machine.node)
        self._show_others(machine, PeerState.SUSPECT)
        self.ledger.stand("one")
        for other in self.machines:
            other.see(self.ledger.standstill)

    async def go_on(self, for_s: float = 30) -> None:
        assert self.off is not None
        self.world.back(self.off.node)
        self._show_others(self.off, PeerState.ALIVE)
        self.ledger.go_on()
        self.off = None
        for machine in self.machines:
            while machine.pool:
                with suppress(Refused):
                    await machine.pool.pop(0)()
            machine.see(None)
        await asyncio.sleep(for_s)

    def _show_others(self, machine: Machine, state: PeerState) -> None:
        for other in set(self.machines) - {machine}:
            machine.node.mesh.see(other.node.peer, state)

    async def caught(self, write: Awaitable[Any], off: Machine) -> Any:
        """Cuts a machine off while the transaction of ``write`` is in the pool."""
        asyncio.get_running_loop().call_later(BLOCK_S / 2, self.cut_off, off)
        return await write

    def switch_off(self, machine: Machine) -> None:
        """Takes a machine away without a standstill."""
        self.world.away(machine.node)

    def assert_recorded(self, row: ObjectRow | None, name: str = "web") -> None:
        """Asserts that all machines see the object so, and that the chain alone says it."""
        for machine in self.machines:
            anchored = machine.projection.anchored_object(WORKLOAD, object_id("default", name))
            assert essence(machine.row(name)) == essence(anchored) == essence(row), name


@asynccontextmanager
async def founded(directory: Path, *, all_own: bool = True, two_homes: bool = False) -> AsyncIterator[Founders]:
    """Unless ``all_own``, the namespace is alpha's, and the others have the right to write.

    With ``two_homes`` alpha's second machine is a home node too.
    """
    world = World(directory, count=4, homes=1)
    await world.start()
    for node in world.nodes:
        await node.end()
        node.mesh._handlers.clear()
        with closing(ChannelJournal(node.directory / f"channel-{CONTRACT}.db", CONTRACT)) as journal:
            journal.begin(0)  # as in a founded cluster, whose nodes are older than its namespaces
    alpha, *_, second = (node.signer.address for node in world.nodes)
    world.ledger.write(lambda state: [state.emit(lambda rv: OrganisationChanged(rv=rv, operator=second, organisation=alpha))])
    if all_own:
        for node in world.nodes:
            await world.nodes[0].chain.grant_role("OWNERS", node.signer.address)
        role = partial(NamespaceOwnerChanged, object_id=SPACE, owner=Address("0x" + "11" * 20), role=role_id("OWNERS"))
        world.ledger.write(lambda state: [state.emit(lambda rv: role(rv=rv))])
        await world.set_homes(world.nodes[:1])
    if two_homes:
        await world.set_homes([world.nodes[0], world.nodes[3]])
    await world.nodes[0].chain.set_policy(write_policy(STANDBY))
    founders = Founders(world)
    await asyncio.gather(*(machine.start() for machine in founders.machines))
    await asyncio.sleep(1)
    try:
        yield founders
    finally:
        for machine in founders.machines:
            await machine.stop()
        for node in world.nodes:
            await node.mesh.close()
