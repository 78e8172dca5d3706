"""Keeps this machine connected to the other members.

CometBFT dials an address that failed ever more seldom. The chain may wait for that very machine, so the service remembers each
member that it has met, and has CometBFT dial it every few seconds. Before that, the two services introduce their CometBFTs' keys
(:mod:`veil.cluster.members_chain.rules.introductions`). A *machine* is named by CometBFT's id of its peer key, whichever key it
uses.
"""

import asyncio
import random
import re
import secrets
from collections.abc import Callable, Set
from contextlib import suppress
from typing import NamedTuple

import msgspec

from veil.base.identity import Identity
from veil.cluster.members_chain import port
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.programs.comet import CometClient
from veil.cluster.members_chain.programs.comet_setup import HOST_AND_PORT, comet_id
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
from veil.errors import ChainUnavailable, SignatureInvalid

CONNECTIONS_WANTED = 32


class _Meeting(NamedTuple):
    """Holds the id of a machine's CometBFT, and what the machine reports."""

    id: str
    addresses: dict[str, str]
    choice: KeyChoice | None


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
        self.choice = KeyChoice.OWN_KEY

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
        meeting = await self._meet(neighbour, known[neighbour])
        news = {}
        for machine, address in meeting.addresses.items():
            if machine in wanted and address != known.get(machine) and re.fullmatch(HOST_AND_PORT, address):
                news[machine] = address
        await asyncio.gather(*(self._dial(machine, address) for machine, address in _sample(news, room).items()))

    async def _dial(self, machine: str, address: str) -> None:
        id = (await self._meet(machine, address)).id
        with suppress(ChainUnavailable):  # a member's name may be bad, or take longer to resolve than CometBFT waits
            await self._comet.call("dial_peers", peers=[f"{id}@{address}"], persistent=False, unconditional=False, private=False)

    async def _meet(self, machine: str, address: str) -> _Meeting:
        """Exchanges introductions. Without a valid answer, the id is that of the machine's noted key, or else its name."""
        answer = await port.ask(address, self._introduction(machine))
        if answer == b"":  # that has no signature, so it does not outweigh an introduction
            return _Meeting(machine, {}, None if machine in self._machines.values() else KeyChoice.OLD_RELEASE)
        answer = answer or b""
        with suppress(SignatureInvalid, msgspec.DecodeError, UnicodeDecodeError):
            introduction = read_introduction(answer[:INTRODUCTION_BYTES], self._chain_id, ANYBODY)
            if comet_id(introduction.peer) == machine:
                self._note(introduction)
                addresses = msgspec.json.decode(answer[INTRODUCTION_BYTES:], type=dict[str, str] | None)
                if addresses is None:
                    return _Meeting(comet_id(introduction.key), {}, KeyChoice.UNDECIDED)
                choice = KeyChoice.PEER_KEY if introduction.key == introduction.peer else KeyChoice.OWN_KEY
                return _Meeting(comet_id(introduction.key), addresses, choice)
        noted = (id for id, owner in self._machines.items() if owner == machine)
        return _Meeting(next(noted, machine), {}, None)

    def _introduction(self, receiver: str) -> bytes:
        return write_introduction(self._node, self._own_key if self.choice.is_own else self._node, self._chain_id, receiver)

    def _note(self, introduction: KeyIntroduction) -> None:
        """Keeps one key for each machine, and never replaces it: a connection with the first would look like a stranger's."""
        machine = comet_id(introduction.peer)
        if introduction.key != introduction.peer and machine not in self._machines.values():
            self._machines.setdefault(comet_id(introduction.key), machine)


def _sample(addresses: dict[str, str], most: int) -> dict[str, str]:
    return dict(random.sample(list(addresses.items()), min(most, len(addresses))))
