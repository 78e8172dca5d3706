"""Keeps a connection to every registered peer. It dials a few at once, which report on all, and the rest gradually.

A connection is 25 ms of CPU, both ends together, and a hundred nodes that start at the same time have 4,950 to make. If they are
made as fast as possible, pings come too late, and all members suspect each other.

Of two peers the one with the smaller ID dials at once and the other a moment later, if it still has to: so there is one
connection, not two. A peer that cannot be reached is tried again with growing, jittered pauses for as long as it is registered. A
caller that asks for it gets the result of an attempt that began after its call, because a peer may be back at any moment.
"""

import contextlib
import math
import random
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence

import trio

from veil.base.identity import peer_id_text
from veil.base.types import PeerId
from veil.cluster.mesh.meshd.host import Host
from veil.errors import MeshUnavailable

COURTESY_S = 0.5
COURTESY_PER_PEER_S = 0.05
"""How long the peer with the larger ID waits for the other to dial, which may have all others to dial as well."""

RETRY_MIN_S = 0.2
RETRY_MAX_S = 5.0

ASKED_AGAIN_SHARE = 10.0
ASKED_AGAIN_MAX_S = 1.0
"""After a failed attempt, a request for the peer waits this many times as long as the attempt took, up to the maximum.

Many requests in a row may want that peer.
"""

SETTLED_S = 2.0
"""A connection that ends sooner was refused by the other side, and counts as a failed dial."""

DIALS_AT_ONCE = 2
"""How many first connections are dialled at a time.

When all nodes dial all others, more at once only take longer each, until all of them time out and begin again.
"""

MENDED_AT_ONCE = 4
"""How many broken connections are dialled again at a time. A peer that has vanished takes ANSWER_TIMEOUT_S."""

FIRST = 2
"""This many connections are made without a pause: one is enough to make a joining node known to all."""

FEW = 8
FEW_SHARE = 10.0
"""Up to FEW connections, each dial is followed by a pause of FEW_SHARE times its own length.

The busier the machines, the longer both. With eight connections each, a thousand members stay connected whichever one ends, and
more than k can accuse.
"""

DIRECT_FIRST_S = 1.0
DIRECT_GROWTH = 4.0
DIRECT_AGAIN_S = 300.0
"""The first pause, its growth and the longest pause between dials of a peer that is reached over a neighbour.

Often the peer was only starting, and had not yet read the registry or opened its port; a peer behind NAT stays unreachable.
"""

PAUSE_S = 30.0
"""The pause after each dial beyond FEW connections. The other peers are met in time, two in each PAUSE_S."""


class _Attempt:
    """Holds one attempt to reach a peer, which all callers that want the peer share."""

    def __init__(self) -> None:
        self.began_s = trio.current_time()
        self.over = trio.Event()
        self.next_s = self.began_s
        """When a request may try the peer again, once this attempt is over."""
        self.reason = "the connection ended at once"

    def end(self) -> None:
        now_s = trio.current_time()
        self.next_s = now_s + min(ASKED_AGAIN_MAX_S, ASKED_AGAIN_SHARE * (now_s - self.began_s))
        self.over.set()


async def _alone(peer: PeerId) -> None:
    raise MeshUnavailable(f"no other member was asked to reach {peer_id_text(peer)}")


class PeerLinks:
    """Dials peers. The host tells it when connections come and go."""

    def __init__(self, host: Host, me: PeerId, rng: random.Random) -> None:
        self._host = host
        self._me = me
        self._rng = rng
        self._addresses: dict[PeerId, tuple[str, ...]] = {}
        self._hints: dict[PeerId, tuple[str, ...]] = {}
        self._keepers: dict[PeerId, trio.CancelScope] = {}
        self._changed: dict[PeerId, trio.Event] = {}
        self._attempts: dict[PeerId, _Attempt] = {}
        """The attempts that are under way, and each peer's newest failed one."""
        self._nursery: trio.Nursery | None = None
        self.bring: Callable[[PeerId], Awaitable[None]] = _alone
        """This function connects over a neighbour to a peer that cannot be dialled, or raises MeshUnavailable."""
        self._brought: set[PeerId] = set()
        """The peers that could not be dialled the last time, and were connected with a neighbour's help."""
        self.on_unreachable: Callable[[PeerId], None] = lambda peer: None
        """This function is called when a peer could not be reached."""
        self._mending = trio.CapacityLimiter(MENDED_AT_ONCE)  # noqa: TID251 - this node's own dials of members
        self._turns = trio.CapacityLimiter(DIALS_AT_ONCE)  # noqa: TID251 - this node's own dials of members

    def noticed(self, peer: PeerId) -> None:
        """Notes that the host saw a connection with ``peer`` come or go."""
        self._changed.pop(peer, trio.Event()).set()
        if self._host.connected(peer) and peer in self._attempts:
            self._attempts.pop(peer).end()

    def set_peers(
        self, addresses: Mapping[PeerId, Sequence[str]], nursery: trio.Nursery, *, on_demand: Collection[PeerId] = ()
    ) -> None:
        """Keeps connections to exactly these peers, and cuts off the others.

        Peers ``on_demand`` are dialled only for a request.
        """
        self._nursery = nursery
        gone = self._addresses.keys() - addresses.keys()
        before = self._addresses
        self._addresses = {peer: tuple(texts) for peer, texts in addresses.items()}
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
        """Returns the addresses that the registry has of ``peer``."""
        return self._addresses.get(peer, ())

    def hint(self, peer: PeerId, addresses: Sequence[str]) -> None:
        """Notes unverified addresses of a registered ``peer``. They are tried after its registered ones."""
        if peer in self._addresses and self._hints.get(peer) != tuple(addresses):
            self._hints[peer] = tuple(addresses)
            self.noticed(peer)

    async def connect(self, peer: PeerId) -> None:
        """Returns once ``peer`` is connected; it waits for no other peer's connection. Raises MeshUnavailable."""
        asked_s = trio.current_time()
        while not self._host.connected(peer):
            last = self._attempts.get(peer)
            if last is not None and last.over.is_set() and trio.current_time() < last.next_s:
                with trio.move_on_at(last.next_s):
                    await self._until_changed(peer)
            else:
                await self._attempt(peer, asked_s)

    async def _attempt(self, peer: PeerId, asked_s: float = -math.inf) -> None:
        """Waits for the attempt that is under way, or starts one. The attempt continues even if its caller stops waiting.

        Raises MeshUnavailable if it failed and began after ``asked_s``.
        """
        attempt = self._attempts.get(peer)
        if attempt is None or attempt.over.is_set():
            if self._nursery is None:
                raise MeshUnavailable(f"{peer_id_text(peer)}: no node is registered yet")
            attempt = _Attempt()
            self._attempts[peer] = attempt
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
        """Makes a direct connection to ``peer``. Raises MeshUnavailable."""
        await self._host.dial(peer, *dict.fromkeys((*self._addresses.get(peer, ()), *self._hints.get(peer, ()))))

    async def _bring(self, peer: PeerId) -> None:
        self._brought.discard(peer)
        await self.bring(peer)
        self._brought.add(peer)

    async def _keep(self, peer: PeerId, scope: trio.CancelScope) -> None:
        pause_s = RETRY_MIN_S
        met = False
        with scope:
            if self._me > peer:
                await trio.sleep(COURTESY_S + COURTESY_PER_PEER_S * len(self._addresses))
            while True:
                try:
                    await (self._mend(peer) if met else self._meet(peer))
                    began_s = trio.current_time()
                    await self._until_disconnected(peer)
                    if trio.current_time() - began_s > SETTLED_S:
                        pause_s = RETRY_MIN_S
                        met = True
                except MeshUnavailable:
                    # A caller that asks for the peer gets the reason. This task only tries again.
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
                count = self._host.connections()
                if count > FIRST:
                    await trio.sleep(PAUSE_S if count > FEW else min(PAUSE_S, FEW_SHARE * (trio.current_time() - began_s)))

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
        pause_s = DIRECT_FIRST_S
        tried = self.registered(peer)
        while True:
            with trio.move_on_after(pause_s * self._rng.uniform(0.5, 1.0)):
                while self._host.is_relayed(peer) and self.registered(peer) == tried:
                    await self._until_changed(peer)
            if not self._host.is_relayed(peer):
                return
            pause_s = min(DIRECT_AGAIN_S, pause_s * DIRECT_GROWTH)
            tried = self.registered(peer)
            with contextlib.suppress(MeshUnavailable):
                await self.dial(peer)
                self._brought.discard(peer)

    async def _until_changed(self, peer: PeerId) -> None:
        await self._changed.setdefault(peer, trio.Event()).wait()
