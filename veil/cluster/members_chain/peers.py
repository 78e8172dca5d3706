"""Keeps this machine connected to the other members.

CometBFT dials an address that failed ever more seldom. The chain may wait for that very machine, so the service remembers each
member that it has met, and has CometBFT dial it every few seconds. Before that, the two services introduce their CometBFTs' keys
(:mod:`veil.cluster.members_chain.rules.introductions`). A *machine* is named by CometBFT's id of its peer key, whichever key it
uses.

A machine is dialled at its own port, or else through its tunnel. One that stays missing is sought at a relay.
"""

import asyncio
import random
import secrets
from collections import Counter
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Set
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import NamedTuple

import msgspec

from veil.base.identity import Identity
from veil.cluster.dialling.dialler import dial_directly, dial_tunnel
from veil.cluster.dialling.tunnel import MemberService
from veil.cluster.members_chain import port
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.local_ports import LocalPorts
from veil.cluster.members_chain.peer_addresses import is_address, read_address, with_port
from veil.cluster.members_chain.programs.comet import CometClient
from veil.cluster.members_chain.programs.comet_setup import comet_id
from veil.cluster.members_chain.relay import RelayUser
from veil.cluster.members_chain.rules.introductions import (
    ANYBODY,
    INTRODUCTION_BYTES,
    TAG,
    KeyIntroduction,
    connection_key,
    read_introduction,
    write_introduction,
)
from veil.cluster.members_chain.rules.key_choice import KeyChoice
from veil.cluster.members_chain.streams import ChainStream, Connect, stream_on
from veil.errors import ChainUnavailable, SignatureInvalid

CONNECTIONS_WANTED = 32

RELAYS_USED = 2
RELAYS_KEPT_PASSES = 10
"""How many relays of each kind a machine uses, and for how many passes of :meth:`ChainPeers.connect`."""

RELAYED_AFTER_PASSES = 3
"""A member has this many passes to connect by itself, before a relay is asked."""


class _Way(NamedTuple):
    """Leads to a machine's port. CometBFT can go that way by itself if it has a ``direct`` HOST:PORT."""

    connect: Connect
    direct: str = ""


class _Detours(NamedTuple):
    """Holds what leads to machines that CometBFT cannot dial."""

    ports: LocalPorts
    relays: RelayUser


class _Meeting(NamedTuple):
    """Holds the id of a machine's CometBFT, and what the machine reports."""

    id: str
    addresses: dict[str, str]
    choice: KeyChoice | None
    way: _Way | None = None
    """The way on which the machine has introduced itself."""


class ChainPeers:
    """Knows the key of each member's CometBFT. It stores none, because machines introduce themselves before they dial."""

    def __init__(self, files: ChainFiles, comet: CometClient, node: Identity, chain_id: int) -> None:
        self._files = files
        self._comet = comet
        self._node = node
        self._own_key = connection_key(node)
        self._name = comet_id(node.peer_id)
        self._chain_id = chain_id
        self._machines: dict[str, str] = {}
        self._dialled: dict[str, _Way] = {}
        """How each machine has last answered at its own address."""
        self._missed: Counter[str] = Counter()
        """For how many passes each member has been missing."""
        self._detours: _Detours | None = None
        self.choice = KeyChoice.OWN_KEY

    @asynccontextmanager
    async def detours(self, own_port: port.ChainPort) -> AsyncIterator[None]:
        """Lets :meth:`connect` use tunnels and relays while the ``with`` body runs."""
        detours = _Detours(LocalPorts(own_port.comet[0]), RelayUser(self._node, self._chain_id, own_port.serve))
        self._detours = detours
        self._missed.clear()
        try:
            yield
        finally:
            self._detours = None
            await detours.ports.close()
            await detours.relays.close()

    def machine_of(self, id: str) -> str:
        """Returns the machine whose CometBFT has this id."""
        return self._machines.get(id, id)

    def answer(self, request: bytes, admits: Callable[[str], bool]) -> bytes:
        """Returns this machine's introduction. For a machine that it ``admits``, other members' addresses follow, as JSON.

        An undecided machine sends null in their place, so that its key is not taken for a sign of the vote.
        """
        try:
            introduction = read_introduction(request, self._chain_id, self._name)
        except SignatureInvalid:
            return TAG  # an empty answer would look like release 0.9.0
        addresses = {}
        if admits(comet_id(introduction.peer)):
            self._note(introduction)
            addresses = _sample(self._files.read_peers(), CONNECTIONS_WANTED)
        return self._introduction(ANYBODY) + msgspec.json.encode(None if self.choice is KeyChoice.UNDECIDED else addresses)

    async def others_choices(self) -> list[KeyChoice]:
        """Returns the claims of the known members that this machine reaches."""
        known = _sample(self._files.read_peers(), CONNECTIONS_WANTED)
        answers = await asyncio.gather(*(self._meet(machine, address) for machine, address in known.items()))
        return [answer.choice for answer in answers if answer.choice]

    async def connect(self, members: Set[str], *, is_current: bool) -> set[str]:
        """Dials missing members. If their list ``is_current``, it forgets other machines, and returns the connected ones."""
        connected = {self.machine_of(peer.id): peer.address for peer in await self._comet.peers()}
        stored = self._files.read_peers()
        known = stored | {machine: address for machine, address in connected.items() if not address or is_address(address)}
        known = {machine: address for machine, address in known.items() if not is_current or machine in members}
        if known != stored:
            self._files.write_peers(known)
        room = max(0, CONNECTIONS_WANTED - len(connected))
        missing = {machine: address for machine, address in known.items() if machine not in connected}
        dials = [self._dial(machine, address) for machine, address in _sample(missing, room).items()]
        wanted = members - connected.keys() - {self._name}
        neighbours = [machine for machine in known.keys() & connected.keys() if known[machine]]
        if room and wanted and neighbours:
            dials.append(self._dial_reported(secrets.choice(neighbours), known, wanted, room))
        self._missed = Counter({machine: self._missed[machine] + 1 for machine in wanted if room})
        if self._detours is not None:
            self._detours.ports.keep_only(members | known.keys())
            dials += self._seek(self._detours.relays, {machine: known[machine] for machine in neighbours}, room)
        await asyncio.gather(*dials)
        return connected.keys() - members if is_current else set()

    async def _dial_reported(self, neighbour: str, known: dict[str, str], wanted: Set[str], room: int) -> None:
        """Dials members at the addresses that a neighbour has. CometBFT's own exchange of addresses introduces no keys."""
        meeting = await self._meet(neighbour, known[neighbour])
        news = {}
        for machine, address in meeting.addresses.items():
            if machine in wanted and address != known.get(machine) and is_address(address):
                news[machine] = address
        await asyncio.gather(*(self._dial(machine, address) for machine, address in _sample(news, room).items()))

    def _seek(self, user: RelayUser, neighbours: dict[str, str], room: int) -> list[Coroutine[None, None, None]]:
        """Waits at relays while a member stays missing, and returns the dials of such members there."""
        relays = self._relays_among(neighbours) if self._missed else {}
        user.wait_at(relays)
        due = [machine for machine, passes in self._missed.items() if passes >= RELAYED_AFTER_PASSES]
        dials = []
        for machine in random.sample(due, min(room, len(due))) if relays else ():
            relay = secrets.choice(list(relays))
            dials.append(self._dial_relayed(machine, _Way(partial(user.reach, machine, relay, relays[relay]))))
        return dials

    def _relays_among(self, neighbours: dict[str, str]) -> dict[str, Connect]:
        """Chooses some of the neighbours that this machine has dialled, with a tunnel and without.

        One of each kind has the lowest name, as at the missing member. The others change now and then, because that member may
        reach other relays, and a relay may refuse.
        """
        turn = max(self._missed.values()) // RELAYS_KEPT_PASSES
        dialled = sorted(neighbours.keys() & self._dialled.keys(), key=lambda machine: hash((turn, machine)))
        with_tunnel = [machine for machine in dialled if read_address(neighbours[machine])[0].tunnel_port]
        others = [machine for machine in dialled if machine not in with_tunnel]
        relays = {}
        for kind in (with_tunnel, others):
            for machine in list(dict.fromkeys([*sorted(kind)[:1], *kind]))[:RELAYS_USED]:
                relays[machine] = self._dialled[machine].connect
        return relays

    async def _dial(self, machine: str, address: str) -> None:
        meeting = await self._meet(machine, address)
        if way := meeting.way or next(_ways_to(address), None):
            await self._have_dialled(machine, meeting.id, way)

    async def _dial_relayed(self, machine: str, way: _Way) -> None:
        meeting = await self._meet_on(machine, way)
        if meeting.way is not None:
            await self._have_dialled(machine, meeting.id, way)

    async def _have_dialled(self, machine: str, id: str, way: _Way) -> None:
        """Has CometBFT dial. It keeps a port on loopback private, because that leads nowhere on other machines."""
        place = way.direct
        if not place and self._detours is not None:
            place = await self._detours.ports.lead(machine, way.connect)
        with suppress(ChainUnavailable):  # a member's name may be bad, or take longer to resolve than CometBFT waits
            await self._comet.call(
                "dial_peers", peers=[f"{id}@{place}"], persistent=False, unconditional=False, private=not way.direct
            )

    async def _meet(self, machine: str, address: str) -> _Meeting:
        """Exchanges introductions on the first way to ``address`` that works."""
        meeting = _Meeting(self._id_of(machine), {}, None)
        for way in _ways_to(address):
            meeting = await self._meet_on(machine, way)
            if meeting.way is not None:
                self._dialled[machine] = way
                return meeting
        if address == self._files.read_peers().get(machine):  # a neighbour's false report says nothing of the machine
            self._dialled.pop(machine, None)
        return meeting

    async def _meet_on(self, machine: str, way: _Way) -> _Meeting:
        """Exchanges introductions. Without a valid answer, the id is that of the machine's noted key, or else its name."""
        answer = await port.ask(way.connect, self._introduction(machine))
        if answer == b"":  # that has no signature, so it does not outweigh an introduction
            return _Meeting(machine, {}, None if machine in self._machines.values() else KeyChoice.OLD_RELEASE)
        answer = answer or b""
        with suppress(SignatureInvalid, msgspec.DecodeError, UnicodeDecodeError):
            introduction = read_introduction(answer[:INTRODUCTION_BYTES], self._chain_id, ANYBODY)
            if comet_id(introduction.peer) == machine:
                self._note(introduction)
                addresses = msgspec.json.decode(answer[INTRODUCTION_BYTES:], type=dict[str, str] | None)
                if addresses is None:
                    return _Meeting(comet_id(introduction.key), {}, KeyChoice.UNDECIDED, way)
                choice = KeyChoice.PEER_KEY if introduction.key == introduction.peer else KeyChoice.OWN_KEY
                return _Meeting(comet_id(introduction.key), addresses, choice, way)
        return _Meeting(self._id_of(machine), {}, None)

    def _id_of(self, machine: str) -> str:
        return next((id for id, owner in self._machines.items() if owner == machine), machine)

    def _introduction(self, receiver: str) -> bytes:
        return write_introduction(self._node, self._own_key if self.choice.is_own else self._node, self._chain_id, receiver)

    def _note(self, introduction: KeyIntroduction) -> None:
        """Keeps one key for each machine, and never replaces it: a connection with the first would look like a stranger's."""
        machine = comet_id(introduction.peer)
        if introduction.key != introduction.peer and machine not in self._machines.values():
            self._machines.setdefault(comet_id(introduction.key), machine)


def _ways_to(address: str) -> Iterator[_Way]:
    """Yields the direct way, and then the tunnel."""
    machine, chain_port = read_address(address)

    async def directly() -> ChainStream:
        return await stream_on(await dial_directly(machine.host, chain_port))

    async def by_tunnel() -> ChainStream:
        return await stream_on(await dial_tunnel(machine, MemberService.CHAIN))

    if machine.host:
        yield _Way(directly, with_port(machine.host, chain_port))
    if machine.tunnel_port:
        yield _Way(by_tunnel)


def _sample(addresses: dict[str, str], most: int) -> dict[str, str]:
    return dict(random.sample(list(addresses.items()), min(most, len(addresses))))
