"""Connects two machines of the chain that cannot dial each other, through a third that both can dial.

CometBFT's gossip would carry their votes without that. But a validator that starts has to hear the others themselves before it
signs (:mod:`veil.cluster.members_chain.last_signed`). A machine that misses a member keeps connections waiting at the third,
which joins one to the connection of a machine that wants it. The third copies CometBFT's bytes, and cannot read or change them.
"""

import asyncio
from collections import Counter, deque
from collections.abc import Callable, Coroutine, Mapping
from contextlib import closing, suppress
from dataclasses import dataclass, field
from typing import Any

from veil.base.concurrency.task_set import TaskSet, cancel_and_wait
from veil.base.identity import Identity
from veil.cluster.members_chain.programs.comet_setup import comet_id
from veil.cluster.members_chain.rules.relay_requests import ANYBODY, read_request, write_request
from veil.cluster.members_chain.streams import GREETING_BYTES, ChainStream, Connect, join
from veil.errors import SignatureInvalid

WAITING = 2
"""How many connections a machine keeps waiting at each relay: one for an introduction, and one for CometBFT."""

WAIT_S = 45.0
"""How long a connection waits before another takes its place. Routers and proxies forget a silent one."""

AGAIN_S = 3.0
"""The pause after a relay has not accepted a waiting connection."""

GREETING_S = 5.0

JOINED_MAX = 96
MACHINE_JOINED_MAX = 24
"""How many pairs a machine relays, and how many of them one machine may have asked for. That connects 14 with each other."""

WANTED = b"+"
"""The relay sends this on a waiting connection, which then is like one that the machine has accepted."""


@dataclass
class _Waiting:
    """Holds a waiting connection. It has a ``partner`` once a machine wants it, and None if a newer one takes its place."""

    partner: asyncio.Future[ChainStream | None] = field(default_factory=asyncio.Future)
    has_ended: asyncio.Event = field(default_factory=asyncio.Event)


class ChainRelay:
    """Relays for the machines that ``admits`` accepts. ``name`` is this machine's."""

    def __init__(self, name: str, chain_id: int, admits: Callable[[str], bool]) -> None:
        self._name = name
        self._chain_id = chain_id
        self._admits = admits
        self._waiting: dict[str, deque[_Waiting]] = {}
        self._joined: Counter[str] = Counter()

    async def serve(self, stream: ChainStream, data: bytes, greeting: bytes) -> None:
        """Serves the request ``data``, which has answered ``greeting``. The caller then closes the stream."""
        try:
            request = read_request(data, self._chain_id, self._name, greeting)
        except SignatureInvalid:
            return
        if self._admits(machine := comet_id(request.peer)):
            await (self._keep(machine, stream) if request.wanted == ANYBODY else self._bring(machine, request.wanted, stream))

    async def _keep(self, machine: str, stream: ChainStream) -> None:
        queue = self._waiting.setdefault(machine, deque())
        if len(queue) >= WAITING:
            queue.popleft().partner.set_result(None)
        queue.append(waiting := _Waiting())
        hung_up = asyncio.create_task(stream.reader.read(1))
        try:
            events: list[asyncio.Future[Any]] = [waiting.partner, hung_up]
            await asyncio.wait(events, timeout=2 * WAIT_S, return_when=asyncio.FIRST_COMPLETED)
            await cancel_and_wait(hung_up)
            if waiting.partner.done() and (partner := waiting.partner.result()):
                stream.writer.write(WANTED)
                await join(stream, partner)
        finally:
            hung_up.cancel()
            waiting.has_ended.set()
            if not waiting.partner.done():
                queue.remove(waiting)

    async def _bring(self, machine: str, wanted: str, stream: ChainStream) -> None:
        has_room = self._joined.total() < JOINED_MAX and self._joined[machine] < MACHINE_JOINED_MAX
        if not has_room or not self._waiting.get(wanted):
            return
        waiting = self._waiting[wanted].pop()
        waiting.partner.set_result(stream)
        self._joined[machine] += 1
        try:
            await waiting.has_ended.wait()
        finally:
            self._joined[machine] -= 1


class RelayUser:
    """Asks other machines to relay. ``serve`` serves a connection on which another machine has come."""

    def __init__(self, node: Identity, chain_id: int, serve: Callable[[ChainStream], Coroutine[None, None, None]]) -> None:
        self._node = node
        self._chain_id = chain_id
        self._serve = serve
        self._relays: Mapping[str, Connect] = {}
        self._keepers: dict[str, list[asyncio.Task[None]]] = {}
        self._tasks = TaskSet()
        self._served = TaskSet()

    def wait_at(self, relays: Mapping[str, Connect]) -> None:
        """Keeps connections waiting at exactly these machines. Level-triggered."""
        self._relays = relays
        for relay in self._keepers.keys() - relays.keys():
            for keeper in self._keepers.pop(relay):
                keeper.cancel()
        for relay in relays.keys() - self._keepers.keys():
            self._keepers[relay] = [self._tasks.start(self._keep(relay)) for _ in range(WAITING)]

    async def reach(self, wanted: str, relay: str, connect: Connect) -> ChainStream:
        """Returns a stream to the port of ``wanted``, which ends at once unless that machine waits at ``relay``."""
        stream = await connect()
        try:
            async with asyncio.timeout(GREETING_S):
                greeting = await stream.reader.readexactly(GREETING_BYTES)
        except BaseException:
            stream.writer.close()
            raise
        stream.writer.write(write_request(self._node, wanted, self._chain_id, relay, greeting))
        return stream

    async def close(self) -> None:
        self._keepers.clear()
        await self._tasks.close()
        await self._served.close()

    async def _keep(self, relay: str) -> None:
        while True:
            try:
                await self._wait(await self.reach(ANYBODY, relay, self._relays[relay]))
            except OSError, EOFError:
                await asyncio.sleep(AGAIN_S)

    async def _wait(self, stream: ChainStream) -> None:
        is_served = False
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(WAIT_S):
                    signal = await stream.reader.readexactly(len(WANTED))
                if signal != WANTED or len(self._served) >= JOINED_MAX:
                    raise ConnectionError("the relay is of no use now")
                self._served.start(self._serve_and_close(stream))
                is_served = True
        finally:
            if not is_served:
                stream.writer.close()

    async def _serve_and_close(self, stream: ChainStream) -> None:
        with closing(stream.writer):
            await self._serve(stream)
