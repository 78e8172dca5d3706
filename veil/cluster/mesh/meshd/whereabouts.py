"""Tracks the addresses at which each peer has proven its identity in a handshake.

The addresses that a peer publishes in the registry may lead anywhere, even into the network of a node that believes them. So
connections beside the mesh go only where the peer has answered a handshake: where it was dialled, where its own connection comes
from, and to those addresses of the registry at which it proves its key.
"""

from collections.abc import Callable, Sequence

import trio

from veil.base.types import PeerId
from veil.cluster.mesh.meshd.host import Host

KNOWN_S = 600.0
"""How long a result is kept. A machine that moves makes new connections before that."""

NONE_S = 30.0
"""How long the result is kept that no address answered."""

TRY_TIMEOUT_S = 5.0
"""How long the trial of all addresses may take. They are tried side by side."""


class Whereabouts:
    """Finds the proven addresses of peers. ``registered`` returns the addresses that the registry has of a peer."""

    def __init__(self, host: Host, registered: Callable[[PeerId], Sequence[str]]) -> None:
        self._host = host
        self._registered = registered
        self._known: dict[PeerId, tuple[tuple[str, ...], Sequence[str], float]] = {}
        """Each peer's proven addresses, the registered ones at that time, and until when the result is kept."""

    async def of(self, peer: PeerId) -> tuple[str, ...]:
        """Returns a peer's IP addresses, those of its connections first, and its tunnel's HOST:PORT.

        It returns none if the peer is reached only over other members.
        """
        registered = self._registered(peer)
        proven, registered_then, until_s = self._known.get(peer, ((), (), 0.0))
        if trio.current_time() >= until_s or registered_then != registered:
            proven = await self._proven(peer, registered)
            self._known[peer] = proven, registered, trio.current_time() + (KNOWN_S if proven else NONE_S)
        return tuple(dict.fromkeys((*self._host.addresses_of(peer), *proven)))

    async def _proven(self, peer: PeerId, registered: Sequence[str]) -> tuple[str, ...]:
        answered: dict[str, str] = {}

        async def try_(address: str) -> None:
            answered[address] = await self._host.probe_address(peer, address)

        with trio.move_on_after(TRY_TIMEOUT_S):
            async with trio.open_nursery() as nursery:
                for address in registered:
                    nursery.start_soon(try_, address)
        return tuple(answered[address] for address in registered if answered.get(address))
