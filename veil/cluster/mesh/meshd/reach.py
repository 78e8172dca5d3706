"""Chooses the addresses that this node announces, and checks whether other nodes reach it there.

A machine does not know by which addresses others reach it: it asks neighbours to dial those that the registry has of it. A
neighbour dials nothing else for it, one address at a time, and for each peer only now and then.
"""

import random
from collections.abc import Awaitable, Callable, Sequence

import trio
from msgspec import structs

from veil.base.types import PeerId
from veil.cluster.mesh.addresses import ADDRESSES_MAX, published
from veil.cluster.mesh.budget import Buckets
from veil.cluster.mesh.control import Published, Tried
from veil.cluster.mesh.interfaces import machine_addresses
from veil.cluster.mesh.meshd.host import Host
from veil.cluster.mesh.meshd.wire import Wire
from veil.cluster.mesh.messages import REACH_PROTOCOL, Reached, TryMe
from veil.errors import DeadlineExceeded, MeshUnavailable, WireInvalid

LOOK_S = 5.0
"""How often the node checks the machine's addresses."""

ASKED = 3
"""How many neighbours try: one in the same building can reach what others cannot."""

ASK_AGAIN_S = 60.0
ASK_AGAIN_SHARE = 0.25
"""If a neighbour did not reach this node, it asks again after this share of the time for which that has been so."""

ASK_RARELY_S = 900.0
"""How often the node asks while all neighbours reach it."""

TRY_TIMEOUT_S = 6.0
"""How long the trial of one address may take, with TCP and Noise."""

ANSWER_TIMEOUT_S = ADDRESSES_MAX * TRY_TIMEOUT_S + 5.0
TRIES_BURST = 4.0
TRIES_PER_S = 1 / 30
PEERS_MAX = 4096
"""How often one peer has its addresses tried."""


class Announcer:
    """Publishes this node's addresses, and has neighbours try them.

    ``announced`` are the addresses that the operator has set. ``local``: the whole cluster is on this machine. ``registered``
    returns the addresses that the registry has of a peer.
    """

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
        self._reported: Published | None = None
        self._reached_until_s = trio.current_time()
        """When the addresses were new, or until when they counted as reached."""
        self._tries: Buckets[PeerId] = Buckets(TRIES_BURST, TRIES_PER_S, PEERS_MAX, trio.current_time)
        self._trying = trio.Lock()
        host.serve(REACH_PROTOCOL, self._on_stream)

    def addresses(self) -> tuple[str, ...]:
        """Returns the addresses that this node publishes now."""
        return published(self._host.addresses(), self._announced, machine_addresses, local=self._local)

    async def look(self) -> None:
        """Reports the addresses if they have changed. No neighbour has tried the new ones yet."""
        addresses = self.addresses()
        if self._reported is None or self._reported.addresses != addresses:
            self._reached_until_s = trio.current_time()
            await self._say(Published(addresses=addresses))

    async def run(self) -> None:
        """Until cancelled."""
        ask_s = 0.0
        while True:
            await trio.sleep(LOOK_S)
            before = self._reported
            await self.look()
            if self._reported is not before or trio.current_time() >= ask_s:
                ask_s = trio.current_time() + await self._ask_some()

    async def _say(self, report: Published) -> None:
        if report != self._reported:
            self._reported = report
            await self._tell(report)

    async def _ask_some(self) -> float:
        """Asks neighbours to try this node's addresses. Returns after how many seconds to ask again."""
        neighbours = self._host.neighbours()
        report = self._reported
        if report is None or not report.addresses:
            return 0.0
        asked = self._rng.sample(neighbours, min(ASKED, len(neighbours)))
        trials = [trial for peer in asked if (trial := await self._ask(peer, report.addresses)) is not None]
        if not trials:
            return 0.0  # no neighbour is connected yet, or has read the addresses in the registry
        await self._say(structs.replace(report, trials=tuple(trials)))
        if all(trial.reached for trial in trials):
            self._reached_until_s = trio.current_time() + ASK_RARELY_S
            return ASK_RARELY_S
        return min(max(ASK_AGAIN_S, ASK_AGAIN_SHARE * (trio.current_time() - self._reached_until_s)), ASK_RARELY_S)

    async def _ask(self, peer: PeerId, addresses: tuple[str, ...]) -> Tried | None:
        """Asks one neighbour to try the addresses. Returns None if it did not try any."""
        try:
            with trio.fail_after(ANSWER_TIMEOUT_S):
                wire = await self._host.open(peer, REACH_PROTOCOL)
                try:
                    await wire.write(TryMe(addresses=addresses))
                    answer = await wire.read_head(Reached)
                finally:
                    await wire.reset()
        except MeshUnavailable, DeadlineExceeded, WireInvalid, trio.TooSlowError:
            return None
        tried = tuple(address for address in addresses if address in answer.tried)
        reached = tuple(address for address in tried if address in answer.reached)
        return Tried(peer=peer, tried=tried, reached=reached) if tried else None

    async def _on_stream(self, wire: Wire) -> None:
        """Serves a peer that wants to know at which addresses it is reached."""
        try:
            with trio.fail_after(ANSWER_TIMEOUT_S):
                asked = (await wire.read_head(TryMe)).addresses
                registered = self._registered(wire.peer)
                known = tuple(address for address in dict.fromkeys(asked) if address in registered)
                await wire.write(await self._try(wire.peer, known))
                await wire.close()
        except MeshUnavailable, WireInvalid, trio.TooSlowError:
            await wire.reset()

    async def _try(self, peer: PeerId, addresses: tuple[str, ...]) -> Reached:
        """Dials each of a peer's addresses, after the trials for peers that asked earlier."""
        if not addresses or not self._tries.take(peer):
            return Reached(tried=(), reached=())
        reached = []
        async with self._trying:
            for address in addresses:
                with trio.move_on_after(TRY_TIMEOUT_S):
                    if await self._host.probe_address(peer, address):
                        reached.append(address)
        return Reached(tried=addresses, reached=tuple(reached))
