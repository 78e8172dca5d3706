"""Tracks the addresses at which each peer has proven its identity in a handshake.

What a peer says of itself in the registry may lead anywhere, into the network of whoever believes it. So connections beside the
mesh go where the peer has answered a handshake: where it was dialled, where its own connection comes from, and at those
addresses of the registry that answer as it does.
"""

from collections.abc import Callable, Sequence

import trio

from veil.mesh.meshd.host import Host
from veil.types import PeerId

KNOWN_S = 600.0
"""How long an answer is good. A machine that moves has new connections before."""

NONE_S = 30.0
"""The same where there was none."""

TRY_TIMEOUT_S = 5.0
"""For all addresses together, which are tried side by side."""


class Whereabouts:
    """``registered`` gives the addresses that the registry has of a peer."""

    def __init__(self, host: Host, registered: Callable[[PeerId], Sequence[str]]) -> None:
        self._host = host
        self._registered = registered
        self._known: dict[PeerId, tuple[tuple[str, ...], Sequence[str], float]] = {}
        """With the addresses that the registry had, and until when it is good."""

    async def of(self, peer: PeerId) -> tuple[str, ...]:
        """IP addresses, those of its connections first; none for a peer that is reached over others alone."""
        registered = self._registered(peer)
        found, before, until_s = self._known.get(peer, ((), (), 0.0))
        if trio.current_time() >= until_s or before != registered:
            found = await self._proven(peer, registered)
            self._known[peer] = found, registered, trio.current_time() + (KNOWN_S if found else NONE_S)
        return tuple(dict.fromkeys((*self._host.addresses_of(peer), *found)))

    async def _proven(self, peer: PeerId, registered: Sequence[str]) -> tuple[str, ...]:
        answered: dict[str, str] = {}

        async def try_(address: str) -> None:
            answered[address] = await self._host.answers(peer, address)

        with trio.move_on_after(TRY_TIMEOUT_S):
            async with trio.open_nursery() as nursery:
                for address in registered:
                    nursery.start_soon(try_, address)
        return tuple(answered[address] for address in registered if answered.get(address))
