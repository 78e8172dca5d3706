"""Keeps this machine connected to the other members.

CometBFT dials an address that failed ever more seldom. The chain may wait for that very machine, so the service remembers each
member that it has met, and has CometBFT dial it every few seconds. Before that, the two services introduce their CometBFTs' keys
(:mod:`veil.members_chain.rules.introductions`). A *machine* is named by CometBFT's id of its peer key, whichever key it uses.
"""

import asyncio
import random
import re
import secrets
from collections.abc import Callable, Set
from contextlib import suppress

import msgspec

from veil.errors import ChainUnavailable, SignatureInvalid
from veil.identity import Identity
from veil.members_chain import port
from veil.members_chain.files import ChainFiles
from veil.members_chain.programs.comet import CometClient
from veil.members_chain.programs.comet_setup import HOST_AND_PORT, comet_id
from veil.members_chain.rules.introductions import (
    ANYBODY,
    INTRODUCTION_BYTES,
    KeyIntroduction,
    connection_key,
    read_introduction,
    write_introduction,
)

CONNECTIONS_WANTED = 32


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
        self.has_own_key = True
        """False while this machine's CometBFT has the peer key, for members of release 0.9.0."""

    def machine_of(self, id: str) -> str:
        """Returns the machine whose CometBFT has this id."""
        return self._machines.get(id, id)

    def answer(self, request: bytes, admits: Callable[[str], bool]) -> bytes:
        """Returns this machine's introduction. For a machine that it ``admits``, other members' addresses follow, as JSON."""
        try:
            introduction = read_introduction(request, self._chain_id, self._name)
        except SignatureInvalid:
            return b""
        addresses = {}
        if admits(comet_id(introduction.peer)):
            self._note(introduction)
            addresses = _sample(self._files.read_peers(), CONNECTIONS_WANTED)
        return self._introduction(ANYBODY) + msgspec.json.encode(addresses)

    async def others_have_own_keys(self) -> bool:
        """True if a known member says that its CometBFT has a key of its own."""
        known = _sample(self._files.read_peers(), CONNECTIONS_WANTED)
        answers = await asyncio.gather(*(self._meet(machine, address) for machine, address in known.items()))
        return any(id not in known for id, _ in answers)

    async def connect(self, members: Set[str], *, is_current: bool) -> set[str]:
        """Dials missing members. If their list ``is_current``, it forgets other machines, and returns the connected ones."""
        connected = {self.machine_of(peer.id): peer.address for peer in await self._comet.peers()}
        stored = self._files.read_peers()
        known = stored | {machine: address for machine, address in connected.items() if re.fullmatch(HOST_AND_PORT, address)}
        known = {machine: address for machine, address in known.items() if not is_current or machine in members}
        if known != stored:
            self._files.write_peers(known)
        room = max(0, CONNECTIONS_WANTED - len(connected))
        missing = {machine: address for machine, address in known.items() if machine not in connected}
        dials = [self._dial(machine, address) for machine, address in _sample(missing, room).items()]
        wanted = members - connected.keys() - {self._name}
        neighbours = list(known.keys() & connected.keys())
        if room and wanted and neighbours:
            dials.append(self._dial_reported(secrets.choice(neighbours), known, wanted, room))
        await asyncio.gather(*dials)
        return connected.keys() - members if is_current else set()

    async def _dial_reported(self, neighbour: str, known: dict[str, str], wanted: Set[str], room: int) -> None:
        """Dials members at the addresses that a neighbour has. CometBFT's own exchange of addresses introduces no keys."""
        _, reported = await self._meet(neighbour, known[neighbour])
        news = {}
        for machine, address in reported.items():
            if machine in wanted and address != known.get(machine) and re.fullmatch(HOST_AND_PORT, address):
                news[machine] = address
        await asyncio.gather(*(self._dial(machine, address) for machine, address in _sample(news, room).items()))

    async def _dial(self, machine: str, address: str) -> None:
        id, _ = await self._meet(machine, address)
        with suppress(ChainUnavailable):  # a member's name may be bad, or take longer to resolve than CometBFT waits
            await self._comet.call("dial_peers", peers=[f"{id}@{address}"], persistent=False, unconditional=False, private=False)

    async def _meet(self, machine: str, address: str) -> tuple[str, dict[str, str]]:
        """Returns the id of the machine's CometBFT, and the addresses that it reports. Without an answer, that id is its name."""
        answer = await port.ask(address, self._introduction(machine))
        with suppress(SignatureInvalid, msgspec.DecodeError, UnicodeDecodeError):
            introduction = read_introduction(answer[:INTRODUCTION_BYTES], self._chain_id, ANYBODY)
            if comet_id(introduction.peer) == machine:
                self._note(introduction)
                return comet_id(introduction.key), msgspec.json.decode(answer[INTRODUCTION_BYTES:], type=dict[str, str])
        return machine, {}

    def _introduction(self, receiver: str) -> bytes:
        return write_introduction(self._node, self._own_key if self.has_own_key else self._node, self._chain_id, receiver)

    def _note(self, introduction: KeyIntroduction) -> None:
        """Keeps one key for each machine, and never replaces it: a connection with the first would look like a stranger's."""
        machine = comet_id(introduction.peer)
        if introduction.key != introduction.peer and machine not in self._machines.values():
            self._machines.setdefault(comet_id(introduction.key), machine)


def _sample(addresses: dict[str, str], most: int) -> dict[str, str]:
    return dict(random.sample(list(addresses.items()), min(most, len(addresses))))
