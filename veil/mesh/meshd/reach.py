"""Chooses the addresses that this node announces, and checks whether other nodes reach it there.

A machine does not know by which addresses others reach it: it asks neighbours to dial those that the registry has of it. A
neighbour dials nothing else for it, one address at a time, and for each peer only now and then.
"""

import random
from collections.abc import Awaitable, Callable, Sequence

import trio
from msgspec import structs

from veil.errors import DeadlineExceeded, MeshUnavailable, WireInvalid
from veil.mesh.addresses import ADDRESSES_MAX, published
from veil.mesh.budget import Buckets
from veil.mesh.control import Published, Tried
from veil.mesh.interfaces import machine_addresses
from veil.mesh.meshd.host import Host
from veil.mesh.meshd.wire import Wire
from veil.mesh.messages import REACH_PROTOCOL, Reached, TryMe
from veil.types import PeerId

LOOK_S = 5.0
"""Between two looks at the machine's addresses."""

ASKED = 3
"""How many neighbours try: one in the same building can reach what others cannot."""

ASK_AGAIN_S = 60.0
ASK_AGAIN_SHARE = 0.25
"""After one of them did not reach this node, the pause grows with the time for which that has been so."""

ASK_RARELY_S = 900.0
"""While all is well."""

TRY_TIMEOUT_S = 6.0
"""For one address: TCP and Noise."""

ANSWER_TIMEOUT_S = ADDRESSES_MAX * TRY_TIMEOUT_S + 5.0
TRIES_BURST, TRIES_PER_S, PEERS_MAX = 4.0, 1 / 30, 4096
"""How often one peer has its addresses tried."""


class Announcer:
    """``announced`` are the operator's words; ``local``: the whole cluster is on this machine. ``registered`` gives the addresses
    that the registry has of a peer."""

    def __init__(
        self,
        host: Host,
        announced: Sequence[str],
        tell: Callable[[Published], Awaitable[None]],
        *,
        local: bool,
        registered: Callable[[PeerId], Sequence[str]],
        rng: random.Random,
    ) -> None:
        self._host = host
        self._announced = announced
        self._local = local
        self._tell = tell
        self._registered = registered
        self._rng = rng
        self._told: Published | None = None
        self._well_s = trio.current_time()
        """When the addresses were new, or until when they counted as reached."""
        self._tries: Buckets[PeerId] = Buckets(TRIES_BURST, TRIES_PER_S, PEERS_MAX, trio.current_time)
        self._trying = trio.Lock()
        host.serve(REACH_PROTOCOL, self._on_stream)

    def addresses(self) -> tuple[str, ...]:
        """What others are told now."""
        return published(self._host.addresses(), self._announced, machine_addresses, local=self._local)

    async def look(self) -> None:
        """Tells new addresses, of which nobody has tried any."""
        addresses = self.addresses()
        if self._told is None or self._told.addresses != addresses:
            self._well_s = trio.current_time()
            await self._say(Published(addresses=addresses))

    async def run(self) -> None:
        """Until cancelled."""
        ask_s = 0.0
        while True:
            await trio.sleep(LOOK_S)
            before = self._told
            await self.look()
            if self._told is not before or trio.current_time() >= ask_s:
                ask_s = trio.current_time() + await self._ask_some()

    async def _say(self, now: Published) -> None:
        if now != self._told:
            self._told = now
            await self._tell(now)

    async def _ask_some(self) -> float:
        """Has neighbours try, and gives back after how many seconds to ask again."""
        neighbours, told = self._host.neighbours(), self._told
        if told is None or not told.addresses:
            return 0.0
        asked = self._rng.sample(neighbours, min(ASKED, len(neighbours)))
        trials = [trial for peer in asked if (trial := await self._ask(peer, told.addresses)) is not None]
        if not trials:
            return 0.0  # nobody is connected yet, or has read them in the registry
        await self._say(structs.replace(told, trials=tuple(trials)))
        if all(trial.reached for trial in trials):
            self._well_s = trio.current_time() + ASK_RARELY_S
            return ASK_RARELY_S
        return min(max(ASK_AGAIN_S, ASK_AGAIN_SHARE * (trio.current_time() - self._well_s)), ASK_RARELY_S)

    async def _ask(self, peer: PeerId, addresses: tuple[str, ...]) -> Tried | None:
        """None where it did not try any."""
        try:
            with trio.fail_after(ANSWER_TIMEOUT_S):
                wire = await self._host.open(peer, REACH_PROTOCOL)
                try:
                    await wire.write(TryMe(addresses=addresses))
                    answer = await wire.read_head(Reached)
                finally:
                    await wire.reset()
        except (MeshUnavailable, DeadlineExceeded, WireInvalid, trio.TooSlowError):
            return None
        tried = tuple(address for address in addresses if address in answer.tried)
        reached = tuple(address for address in tried if address in answer.reached)
        return Tried(peer=peer, tried=tried, reached=reached) if tried else None

    async def _on_stream(self, wire: Wire) -> None:
        """A peer wants to know where it is reached."""
        try:
            with trio.fail_after(ANSWER_TIMEOUT_S):
                asked = (await wire.read_head(TryMe)).addresses
                registered = self._registered(wire.peer)
                known = tuple(address for address in dict.fromkeys(asked) if address in registered)
                await wire.write(await self._try(wire.peer, known))
                await wire.close()
        except (MeshUnavailable, WireInvalid, trio.TooSlowError):
            await wire.reset()

    async def _try(self, peer: PeerId, addresses: tuple[str, ...]) -> Reached:
        """After those of whoever asked before."""
        if not addresses or not self._tries.take(peer):
            return Reached(tried=(), reached=())
        reached = []
        async with self._trying:
            for address in addresses:
                with trio.move_on_after(TRY_TIMEOUT_S):
                    if await self._host.answers(peer, address):
                        reached.append(address)
        return Reached(tried=addresses, reached=tuple(reached))
