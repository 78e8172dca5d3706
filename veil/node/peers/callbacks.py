"""Nodes whose services this one cannot dial are asked to wait where this one can connect: here, or at a third node.

They dial out, as everybody behind a router can. A third passes on what it cannot read; every member that can be dialled does,
within the bounds of :mod:`veil.services.meeting`.
"""

import asyncio
import logging

from veil.errors import VeilError
from veil.identity import peer_id_text
from veil.mesh.ports import PeerState
from veil.node.peers.member import LocalMember
from veil.node.peers.reachability import ASK_DEADLINE_S, Reachability
from veil.services.meeting import TOKEN_S, make_token
from veil.services.state import DIALS_OUT, Meeting, ServiceAddress
from veil.services.supervisor import CarrierSupervisor
from veil.types import PeerId
from veil.wire.codec import decode, encode, sha256
from veil.wire.peers.meetings import MeetingPlace, MeetingPlaces, ServiceMeetingAsked, ServiceWanted

log = logging.getLogger(__name__)

WANTED = "service-wanted/1"
MEETING = "service-meeting/1"

THIRDS_ASKED = 3

TOKENS_MAX = 1024
"""Meetings that are remembered for one member, which seeks each time another one."""

WANTED_S = 300.0
"""How long this node waits for one that has stopped to ask for it; it asks each minute."""


class Calling:
    """Arranges meetings, as the node that seeks, as the one that waits, and as the third.

    ``carrier`` is None where nothing serves Instances.
    """

    def __init__(
        self,
        member: LocalMember,
        *,
        reachability: Reachability,
        carrier: CarrierSupervisor | None,
    ) -> None:
        self._identity = member.identity
        self._cluster = member.cluster
        self._mesh = member.mesh
        self._projection = member.projection
        self._clock = member.clock
        self._reachability = reachability
        self._carrier = carrier
        self._tokens: dict[PeerId, dict[PeerId, tuple[bytes, float]]] = {}
        """By who seeks and who waits, the oldest first."""
        self._taken: dict[PeerId, tuple[MeetingPlace, float]] = {}
        self._wanted = {
            PeerId(one.peer): (one, self._clock.monotonic_s()) for one in (carrier.meetings if carrier is not None else ())
        }
        reachability.call = self.call
        member.mesh.serve(WANTED, self._on_wanted)
        member.mesh.serve(MEETING, self._on_meeting)

    # the node that seeks

    async def call(self, peer: PeerId) -> ServiceAddress | None:
        """Returns where to meet ``peer``, which waits there by now; None for nowhere."""
        for offer in (self._last, self._here, self._at_thirds):
            places = await offer(peer)
            taken = await self._ask(peer, WANTED, ServiceWanted(places=places)) if places else ()
            if not taken:
                self._taken.pop(peer, None)
            else:
                self._taken.setdefault(peer, (taken[0], self._clock.monotonic_s() + TOKEN_S / 2))
                hosts = () if taken[0].at == self._identity.peer_id else await self._reachability.found(PeerId(taken[0].at))
                return ServiceAddress(peer=peer, hosts=hosts, port=taken[0].port, token=taken[0].token)
        return None

    async def _last(self, peer: PeerId) -> tuple[MeetingPlace, ...]:
        """The place of the last time, while its token is good for long enough."""
        place, until_s = self._taken.get(peer, (None, 0.0))
        return (place,) if place is not None and self._clock.monotonic_s() < until_s else ()

    async def _here(self, peer: PeerId) -> tuple[MeetingPlace, ...]:
        return self._place(self._identity.peer_id, peer)

    async def _at_thirds(self, peer: PeerId) -> tuple[MeetingPlace, ...]:
        """At those of this operator first; else the same ones for the same two, and others for others."""
        me = self._projection.node(self._identity.peer_id)

        def order(third: PeerId) -> tuple[bool, bytes]:
            row = self._projection.node(third)
            is_own = row is not None and me is not None and row.confirmed_operator == me.operator
            return not is_own, sha256(self._identity.peer_id + peer + third)

        alive = {member.peer for member in self._mesh.members() if member.state is PeerState.ALIVE}
        thirds = sorted(alive - {peer, self._identity.peer_id}, key=order)[:THIRDS_ASKED]
        found = await asyncio.gather(*(self._ask(third, MEETING, ServiceMeetingAsked(waiter=peer)) for third in thirds))
        places = [place for third, of in zip(thirds, found, strict=True) for place in of if place.at == third]
        reached = await asyncio.gather(*(self._reachability.reaches(PeerId(place.at), place.port) for place in places))
        return tuple(place for place, is_reached in zip(places, reached, strict=True) if is_reached)

    async def _ask(self, peer: PeerId, protocol: str, question: ServiceWanted | ServiceMeetingAsked) -> tuple[MeetingPlace, ...]:
        try:
            raw = await self._mesh.request(peer, protocol, encode(question), deadline_s=ASK_DEADLINE_S)
            return decode(raw, MeetingPlaces).places
        except VeilError as error:
            log.debug("%s does not answer %s: %s", peer_id_text(peer)[-8:], protocol, error.message)
            return ()

    # the node that waits

    async def _on_wanted(self, sender: PeerId, payload: bytes) -> bytes:
        """At the first place that this node reaches."""
        places = decode(payload, ServiceWanted).places if self._carrier is not None else ()
        reached = await asyncio.gather(*(self._reachability.reaches(PeerId(place.at), place.port) for place in places))
        taken = [place for place, is_reached in zip(places, reached, strict=True) if is_reached][:1]
        for place in taken:
            hosts = await self._reachability.found(PeerId(place.at))
            meeting = Meeting(peer=sender, hosts=hosts, port=place.port, token=place.token)
            self._wanted[sender] = meeting, self._clock.monotonic_s()
        await self.sync()
        return encode(MeetingPlaces(places=tuple(taken)))

    async def sync(self) -> None:
        """Waits for the nodes that have asked lately, and for no others. Level-triggered."""
        now_s = self._clock.monotonic_s()
        self._wanted = {peer: (one, at_s) for peer, (one, at_s) in self._wanted.items() if now_s - at_s < WANTED_S}
        if self._carrier is not None and (self._wanted or self._carrier.meetings):
            await asyncio.to_thread(self._carrier.meet, [one for one, _ in self._wanted.values()])

    # the third

    async def _on_meeting(self, sender: PeerId, payload: bytes) -> bytes:
        waiter = PeerId(decode(payload, ServiceMeetingAsked).waiter)
        return encode(MeetingPlaces(places=self._place(sender, waiter) if self._is_member(waiter) else ()))

    def _is_member(self, peer: PeerId) -> bool:
        row = self._projection.node(peer)
        return row is not None and row.is_member

    def _place(self, seeker: PeerId, waiter: PeerId) -> tuple[MeetingPlace, ...]:
        """Makes a place at this node's own address. The token stays for a while, so that a waiting node need not begin again."""
        port, now_s = self._carrier.port if self._carrier is not None else 0, self._clock.now_s()
        if port in (0, DIALS_OUT):
            return ()
        tokens = self._tokens.setdefault(seeker, {})
        while tokens and next(iter(tokens.values()))[1] <= now_s:
            del tokens[next(iter(tokens))]
        if waiter not in tokens:
            if len(tokens) >= TOKENS_MAX:
                del tokens[next(iter(tokens))]
            tokens[waiter] = make_token(self._identity, self._cluster, (seeker, waiter), now_s), now_s + TOKEN_S / 2
        return (MeetingPlace(at=self._identity.peer_id, port=port, token=tokens[waiter][0]),)
