"""Arranges meetings with nodes whose services cannot be dialled: they wait at this node, or at a third node.

The *seeker* wants to connect, and asks the other node, the *waiter*, to dial out, which also works behind a router. A third node
relays bytes that it cannot read. Every member that can be dialled serves as such a relay, within the limits of
:mod:`veil.host.services.meeting`.
"""

import asyncio
import logging

from veil.base.bounded_dict import BoundedDict
from veil.base.identity import peer_id_text
from veil.base.types import PeerId
from veil.cluster.mesh.addresses import tunnel_in
from veil.cluster.mesh.ports import PeerState
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, any_member
from veil.errors import VeilError
from veil.host.services.meeting import TOKEN_S, make_token
from veil.host.services.state import DIALS_OUT, Meeting, ServiceAddress
from veil.host.services.supervisor import CarrierSupervisor
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.peers.meetings import MeetingPlace, MeetingPlaces, ServiceMeetingAsked, ServiceWanted
from veil.node.peers.member import LocalMember
from veil.node.peers.reachability import Reachability

log = logging.getLogger(__name__)

WANTED = "service-wanted/1"
MEETING = "service-meeting/1"

THIRDS_ASKED = 3

ANSWER_S = 15.0
"""How long an answer may take. The waiter first tries each place directly, and then through its tunnel."""

TOKENS_MAX = 1024
"""How many meetings are remembered for one seeking member."""

WANTED_S = 300.0
"""How long this node goes on waiting for a seeker after its last request. Seekers ask each minute."""


class Calling:
    """Arranges meetings, as the seeker, as the waiter, and as the third node that relays.

    ``carrier`` supervises the process that carries connections to Instances; None where the node has none.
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
        self._tokens: dict[PeerId, BoundedDict[PeerId, tuple[bytes, float]]] = {}
        """Tokens and when to renew them, by seeker and then by waiter, the oldest first."""
        self._agreed_places: dict[PeerId, tuple[MeetingPlace, float]] = {}
        self._meetings = {
            PeerId(meeting.peer): (meeting, self._clock.monotonic_s())
            for meeting in (carrier.meetings if carrier is not None else ())
        }
        reachability.call = self.call
        member.mesh.serve(WANTED, CheckedHandler(any_member, self._on_wanted))
        member.mesh.serve(MEETING, CheckedHandler(any_member, self._on_meeting))

    # the node that seeks

    async def call(self, peer: PeerId) -> ServiceAddress | None:
        """Asks ``peer`` to wait at a place that both nodes reach, and returns its address; None if there is no such place."""
        for offer in (self._last_place, self._own_place, self._places_at_third_nodes):
            places = await offer(peer)
            accepted = await self._ask(peer, WANTED, ServiceWanted(places=places)) if places else ()
            for place in accepted[:1]:
                is_here = place.at == self._identity.peer_id
                hosts = () if is_here else await self._hosts_of(place)
                if is_here or hosts:
                    self._agreed_places.setdefault(peer, (place, self._clock.monotonic_s() + TOKEN_S / 2))
                    return ServiceAddress(peer=peer, hosts=hosts, port=place.port, token=place.token)
            self._agreed_places.pop(peer, None)
        return None

    async def _hosts_of(self, place: MeetingPlace) -> tuple[str, ...]:
        return await self._reachability.hosts_at(PeerId(place.at), place.port)

    async def _last_place(self, peer: PeerId) -> tuple[MeetingPlace, ...]:
        """Returns the place of the last meeting, if its token is valid for long enough."""
        place, until_s = self._agreed_places.get(peer, (None, 0.0))
        return (place,) if place is not None and self._clock.monotonic_s() < until_s else ()

    async def _own_place(self, peer: PeerId) -> tuple[MeetingPlace, ...]:
        return self._make_place(self._identity.peer_id, peer)

    async def _places_at_third_nodes(self, peer: PeerId) -> tuple[MeetingPlace, ...]:
        """Returns places at third nodes. Those with a tunnel come first, then this operator's, and a hash orders the rest."""
        me = self._projection.node(self._identity.peer_id)

        def order(third: PeerId) -> tuple[bool, bool, bytes]:
            row = self._projection.node(third)
            is_own = row is not None and me is not None and row.confirmed_operator == me.operator
            addresses = row.info.addresses if row is not None and row.info is not None else ()
            return tunnel_in(addresses) is None, not is_own, sha256(self._identity.peer_id + peer + third)

        alive = {member.peer for member in self._mesh.members() if member.state is PeerState.ALIVE}
        thirds = sorted(alive - {peer, self._identity.peer_id}, key=order)[:THIRDS_ASKED]
        answers = await asyncio.gather(*(self._ask(third, MEETING, ServiceMeetingAsked(waiter=peer)) for third in thirds))
        places = [place for third, offered in zip(thirds, answers, strict=True) for place in offered if place.at == third]
        reached = await asyncio.gather(*map(self._hosts_of, places))
        return tuple(place for place, hosts in zip(places, reached, strict=True) if hosts)

    async def _ask(self, peer: PeerId, protocol: str, question: ServiceWanted | ServiceMeetingAsked) -> tuple[MeetingPlace, ...]:
        try:
            raw = await self._mesh.request(peer, protocol, encode(question), deadline_s=ANSWER_S)
            return decode(raw, MeetingPlaces).places
        except VeilError as error:
            log.debug("%s does not answer %s: %s", peer_id_text(peer)[-8:], protocol, error.message)
            return ()

    # the node that waits

    async def _on_wanted(self, request: AdmittedRequest[bytes]) -> bytes:
        """Starts to wait at the first offered place that this node reaches, and answers with that place."""
        sender, payload = request
        places = decode(payload, ServiceWanted).places if self._carrier is not None else ()
        reached = await asyncio.gather(*map(self._hosts_of, places))
        accepted = [(place, hosts) for place, hosts in zip(places, reached, strict=True) if hosts][:1]
        for place, hosts in accepted:
            meeting = Meeting(peer=sender, hosts=hosts, port=place.port, token=place.token)
            self._meetings[sender] = meeting, self._clock.monotonic_s()
        await self.sync()
        return encode(MeetingPlaces(places=tuple(place for place, _ in accepted)))

    async def sync(self) -> None:
        """Waits for the nodes that have asked lately, and for no others. Level-triggered."""
        now_s = self._clock.monotonic_s()
        self._meetings = {peer: (meeting, at_s) for peer, (meeting, at_s) in self._meetings.items() if now_s - at_s < WANTED_S}
        if self._carrier is not None and (self._meetings or self._carrier.meetings):
            await asyncio.to_thread(self._carrier.meet, [meeting for meeting, _ in self._meetings.values()])

    # the third

    async def _on_meeting(self, request: AdmittedRequest[bytes]) -> bytes:
        sender, payload = request
        waiter = PeerId(decode(payload, ServiceMeetingAsked).waiter)
        return encode(MeetingPlaces(places=self._make_place(sender, waiter) if self._is_member(waiter) else ()))

    def _is_member(self, peer: PeerId) -> bool:
        row = self._projection.node(peer)
        return row is not None and row.is_member

    def _make_place(self, seeker: PeerId, waiter: PeerId) -> tuple[MeetingPlace, ...]:
        """Returns a meeting place at this node, if it can be dialled.

        The token stays for a while, so that a waiting node need not begin again.
        """
        port = self._carrier.port if self._carrier is not None else 0
        now_s = self._clock.now_s()
        if port in (0, DIALS_OUT):
            return ()
        tokens = self._tokens.setdefault(seeker, BoundedDict(TOKENS_MAX))
        while tokens and next(iter(tokens.values()))[1] <= now_s:
            del tokens[next(iter(tokens))]
        if waiter not in tokens:
            tokens[waiter] = make_token(self._identity, self._cluster, (seeker, waiter), now_s), now_s + TOKEN_S / 2
        return (MeetingPlace(at=self._identity.peer_id, port=port, token=tokens[waiter][0]),)
