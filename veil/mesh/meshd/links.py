"""Keeps a connection to every registered peer. It dials a few at once, which report on all, and the rest gradually.

A connection is 25 ms of CPU, both ends together, and a hundred nodes that start at the same time have 4,950 to make. Made as fast
as they can be, pings come too late, and everybody suspects everybody.

Of two peers the one with the smaller ID dials at once and the other a moment later, if it still has to: so there is one
connection, not two. A peer that cannot be reached is tried again with growing, jittered pauses for as long as it is
registered. Who asks for it hears how an attempt ended that began after the question: a peer may be back at any moment.
"""

import contextlib
import math
import random
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence

import trio

from veil.errors import MeshUnavailable
from veil.identity import peer_id_text
from veil.mesh.meshd.host import Host
from veil.types import PeerId

COURTESY_S = 0.5
COURTESY_PER_PEER_S = 0.05
"""How long the larger ID waits for the smaller to dial, who may have all others to dial as well."""

RETRY_MIN_S = 0.2
RETRY_MAX_S = 5.0

ASKED_AGAIN_SHARE = 10.0
ASKED_AGAIN_MAX_S = 1.0
"""Who asks for a peer that was tried in vain waits for so many times as long as that took: one request after the other may want
it."""

SETTLED_S = 2.0
"""A connection that ends sooner was refused by the other side, and counts as a failed dial."""

DIALS_AT_ONCE = 2
"""First meetings. When everybody dials everybody, more at once only take longer each, until all of them are over their time and
begin again."""

MENDED_AT_ONCE = 4
"""Connections that broke; those of peers that are gone without a word take ANSWER_TIMEOUT_S each."""

FIRST = 2
"""So many connections are made without a pause: who joins is known to all through one."""

FEW = 8
FEW_SHARE = 10.0
"""Then after each dial a pause of so many dials: the busier the machines, the longer both. With eight each, a thousand
members are in one piece whoever ends, and more than k can accuse."""

DIRECT_FIRST_S, DIRECT_GROWTH, DIRECT_AGAIN_S = 1.0, 4.0, 300.0
"""The first pause, its growth and the longest pause between dials of a peer that is reached over a neighbour. Often the peer
was only starting, and had not yet read the registry or opened its port; behind NAT it stays so."""

PAUSE_S = 30.0
"""After each dial when there are so many: the others are met in time, two each PAUSE_S."""


class _Attempt:
    """To reach one peer, for all who want it."""

    def __init__(self) -> None:
        self.began_s = trio.current_time()
        self.over = trio.Event()
        self.next_s = self.began_s
        """Once it is over: when the peer may be tried again for those who ask."""
        self.reason = "the connection ended at once"

    def end(self) -> None:
        now_s = trio.current_time()
        self.next_s = now_s + min(ASKED_AGAIN_MAX_S, ASKED_AGAIN_SHARE * (now_s - self.began_s))
        self.over.set()


async def _alone(peer: PeerId) -> None:
    raise MeshUnavailable(f"no other member was asked to reach {peer_id_text(peer)}")


class PeerLinks:
    """Dials; hears from the host when connections come and go."""

    def __init__(self, host: Host, me: PeerId, rng: random.Random) -> None:
        self._host = host
        self._me = me
        self._rng = rng
        self._addresses: dict[PeerId, tuple[str, ...]] = {}
        self._hints: dict[PeerId, tuple[str, ...]] = {}
        self._keepers: dict[PeerId, trio.CancelScope] = {}
        self._changed: dict[PeerId, trio.Event] = {}
        self._attempts: dict[PeerId, _Attempt] = {}
        """Those that are under way, and of each peer the newest that failed."""
        self._nursery: trio.Nursery | None = None
        self.bring: Callable[[PeerId], Awaitable[None]] = _alone
        """Connects over a neighbour to a peer that cannot be dialled, or raises MeshUnavailable."""
        self._brought: set[PeerId] = set()
        """Who could not be dialled the last time and was brought."""
        self.on_unreachable: Callable[[PeerId], None] = lambda peer: None
        """Called when a peer could not be reached."""
        self._mending = trio.CapacityLimiter(MENDED_AT_ONCE)  # noqa: TID251 - this node's own dials of members
        self._turns = trio.CapacityLimiter(DIALS_AT_ONCE)  # noqa: TID251 - this node's own dials of members

    def noticed(self, peer: PeerId) -> None:
        """The host saw a connection with ``peer`` come or go."""
        self._changed.pop(peer, trio.Event()).set()
        if self._host.connected(peer) and peer in self._attempts:
            self._attempts.pop(peer).end()

    def set_peers(
        self, addresses: Mapping[PeerId, Sequence[str]], nursery: trio.Nursery, *, on_demand: Collection[PeerId] = ()
    ) -> None:
        """Keeps connections to exactly these, and cuts off the others. Peers ``on_demand`` are dialled only for a request."""
        self._nursery = nursery
        gone = self._addresses.keys() - addresses.keys()
        before, self._addresses = self._addresses, {peer: tuple(texts) for peer, texts in addresses.items()}
        for peer in self._addresses.keys() & before.keys():
            if self._addresses[peer] != before[peer]:
                self.noticed(peer)  # ends the pause before the next dial
        for peer in gone:
            self._hints.pop(peer, None)
            self._attempts.pop(peer, None)
            nursery.start_soon(self._host.cut_off, peer)
        kept = self._addresses.keys() - on_demand
        for peer in self._keepers.keys() - kept:
            self._keepers.pop(peer).cancel()
        for peer in kept - self._keepers.keys():
            self._keepers[peer] = trio.CancelScope()
            nursery.start_soon(self._keep, peer, self._keepers[peer])

    def registered(self, peer: PeerId) -> tuple[str, ...]:
        """The addresses that the registry has of ``peer``."""
        return self._addresses.get(peer, ())

    def hint(self, peer: PeerId, addresses: Sequence[str]) -> None:
        """Somebody says that ``peer`` is there: tried after its registered addresses, if it is registered."""
        if peer in self._addresses and self._hints.get(peer) != tuple(addresses):
            self._hints[peer] = tuple(addresses)
            self.noticed(peer)

    async def connect(self, peer: PeerId) -> None:
        """Returns once ``peer`` is connected; waits for nobody else's connection. Raises MeshUnavailable."""
        asked_s = trio.current_time()
        while not self._host.connected(peer):
            last = self._attempts.get(peer)
            if last is not None and last.over.is_set() and trio.current_time() < last.next_s:
                with trio.move_on_at(last.next_s):
                    await self._until_changed(peer)
            else:
                await self._attempt(peer, asked_s)

    async def _attempt(self, peer: PeerId, asked_s: float = -math.inf) -> None:
        """The one that is under way, or a new one. It goes on when whoever began it stops waiting.

        Raises MeshUnavailable if it failed and began after ``asked_s``.
        """
        attempt = self._attempts.get(peer)
        if attempt is None or attempt.over.is_set():
            if self._nursery is None:
                raise MeshUnavailable(f"{peer_id_text(peer)}: no node is registered yet")
            attempt = self._attempts[peer] = _Attempt()
            self._nursery.start_soon(self._reach, peer, attempt)
        await attempt.over.wait()
        if attempt.began_s >= asked_s and not self._host.connected(peer):
            raise MeshUnavailable(
                f"{peer_id_text(peer)} cannot be reached: {attempt.reason}",
                hint="is the peer running, and registered with this address?",
            )

    async def _reach(self, peer: PeerId, attempt: _Attempt) -> None:
        """Tries each way, first what worked the last time."""
        try:
            for way in (self._bring, self.dial) if peer in self._brought else (self.dial, self._bring):
                try:
                    await way(peer)
                    return
                except MeshUnavailable as error:
                    attempt.reason = error.message if way == self.dial else attempt.reason
        finally:
            attempt.end()

    async def dial(self, peer: PeerId) -> None:
        """A connection of its own to ``peer``, with nobody between. Raises MeshUnavailable."""
        await self._host.dial(peer, *dict.fromkeys((*self._addresses.get(peer, ()), *self._hints.get(peer, ()))))

    async def _bring(self, peer: PeerId) -> None:
        self._brought.discard(peer)
        await self.bring(peer)
        self._brought.add(peer)

    async def _keep(self, peer: PeerId, scope: trio.CancelScope) -> None:
        pause_s, met = RETRY_MIN_S, False
        with scope:
            if self._me > peer:
                await trio.sleep(COURTESY_S + COURTESY_PER_PEER_S * len(self._addresses))
            while True:
                try:
                    await (self._mend(peer) if met else self._meet(peer))
                    began_s = trio.current_time()
                    await self._until_disconnected(peer)
                    if trio.current_time() - began_s > SETTLED_S:
                        pause_s, met = RETRY_MIN_S, True
                except MeshUnavailable:
                    # The reason is given to whoever asks for the peer; here it is tried again.
                    self.on_unreachable(peer)
                with trio.move_on_after(pause_s * self._rng.uniform(0.5, 1.5)):
                    await self._until_changed(peer)
                pause_s = min(RETRY_MAX_S, pause_s * 2)

    async def _meet(self, peer: PeerId) -> None:
        """Makes a first connection, when it is its turn."""
        async with self._turns:
            if self._host.connected(peer):
                return
            began_s = trio.current_time()
            try:
                await self._attempt(peer)
            finally:
                met = self._host.connections()
                if met > FIRST:
                    await trio.sleep(PAUSE_S if met > FEW else min(PAUSE_S, FEW_SHARE * (trio.current_time() - began_s)))

    async def _mend(self, peer: PeerId) -> None:
        """Makes a connection again, before others that were never made: its absence looks like a death."""
        async with self._mending:
            if not self._host.connected(peer):
                await self._attempt(peer)

    async def _until_disconnected(self, peer: PeerId) -> None:
        while self._host.connected(peer):
            await (self._go_direct(peer) if self._host.is_relayed(peer) else self._until_changed(peer))

    async def _go_direct(self, peer: PeerId) -> None:
        """Dials for as long as ``peer`` is reached over a neighbour: after growing pauses, and when it has new addresses."""
        pause_s, tried = DIRECT_FIRST_S, self.registered(peer)
        while True:
            with trio.move_on_after(pause_s * self._rng.uniform(0.5, 1.0)):
                while self._host.is_relayed(peer) and self.registered(peer) == tried:
                    await self._until_changed(peer)
            if not self._host.is_relayed(peer):
                return
            pause_s, tried = min(DIRECT_AGAIN_S, pause_s * DIRECT_GROWTH), self.registered(peer)
            with contextlib.suppress(MeshUnavailable):
                await self.dial(peer)
                self._brought.discard(peer)

    async def _until_changed(self, peer: PeerId) -> None:
        await self._changed.setdefault(peer, trio.Event()).wait()
