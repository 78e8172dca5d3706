"""The acting home node leaves its namespaces' service names with the committee, for the time when it is off.

The names and NetworkPolicies are encrypted into a *box*. Each member gets a *deposit*: the box, and one share of its key. So
reading them takes as many members as decrypting a demand does. The box names no replicas, and so changes only with the owner's
objects.
"""

import asyncio
import logging
from collections.abc import Callable
from dataclasses import dataclass, field

from veil.base.identity import peer_id_text
from veil.base.types import Clock, NamespaceId, PeerId
from veil.errors import VeilError
from veil.model.wire.codec import encode
from veil.model.wire.peers.services import NAMES_DEPOSIT, NamesDeposit
from veil.node.homes.committee import CommitteeLink, ShareHolders, alive_among
from veil.node.homes.shared_box import lock_box

log = logging.getLogger(__name__)

REPEAT_S = 600.0
"""How often a member gets the same deposit again: another home node may have replaced it."""


@dataclass(slots=True)
class _SealedNames:
    names: bytes
    committee: ShareHolders
    deposits: dict[PeerId, bytes]
    delivered: dict[PeerId, tuple[int, float]] = field(default_factory=dict)
    """Which incarnation of each member has taken its deposit, and when. A member may come back with an empty disk."""


class NameDeposits:
    """Keeps the committee's copies current. ``names`` returns the StandbyNames of each namespace for which this node acts."""

    def __init__(self, link: CommitteeLink, clock: Clock, names: Callable[[], dict[NamespaceId, bytes]]) -> None:
        self._link = link
        self._clock = clock
        self._names = names
        self._sealed: dict[NamespaceId, _SealedNames] = {}

    async def sync(self) -> None:
        """Sends each member what it lacks. Level-triggered."""
        if (committee := self._link.committee()) is None:
            return
        before = self._sealed
        self._sealed = {}
        for namespace, names in self._names().items():
            sealed = before.get(namespace)
            if sealed is None or (sealed.names, sealed.committee) != (names, committee):
                sealed = _seal(namespace, names, committee)
            self._sealed[namespace] = sealed
        await asyncio.gather(*(self._deliver(*member) for member in alive_among(self._link.mesh, committee.members).items()))

    async def _deliver(self, member: PeerId, incarnation: int) -> None:
        for sealed in self._sealed.values():
            taken_by, taken_s = sealed.delivered.get(member, (None, 0.0))
            if taken_by == incarnation and self._clock.monotonic_s() - taken_s < REPEAT_S:
                continue
            try:
                await self._link.ask(member, NAMES_DEPOSIT, sealed.deposits[member])
            except VeilError as error:
                log.debug("%s has not taken a namespace's names: %s", peer_id_text(member)[-8:], error.message)
            else:
                sealed.delivered[member] = incarnation, self._clock.monotonic_s()


def _seal(namespace: NamespaceId, names: bytes, committee: ShareHolders) -> _SealedNames:
    deposits = {member: encode(NamesDeposit(namespace, *share)) for member, share in lock_box(names, committee)}
    return _SealedNames(names, committee, deposits)
