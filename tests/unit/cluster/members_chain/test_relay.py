"""A machine relays the chain's connections between members, and for no other caller."""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, closing, suppress
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from tests.doubles.ports import free_port
from tests.unit.cluster.members_chain.machines import CHAIN, MEMBER, OWN, STRANGER, way_to
from tests.waiting import until
from veil.base.identity import Identity
from veil.cluster.members_chain import port, relay
from veil.cluster.members_chain.files import ChainAddress, ChainFiles
from veil.cluster.members_chain.peer_addresses import as_claim, in_claim, is_address, read_address
from veil.cluster.members_chain.peers import ChainPeers
from veil.cluster.members_chain.programs.comet_setup import comet_id
from veil.cluster.members_chain.relay import ChainRelay, RelayUser
from veil.cluster.members_chain.rules.introductions import write_introduction
from veil.cluster.members_chain.rules.relay_requests import read_request, write_request
from veil.cluster.members_chain.streams import GREETING_BYTES, ChainStream
from veil.errors import SignatureInvalid

SEEKER = Identity.generate()
RELAY = comet_id(OWN.peer_id)


class Scene:
    """OWN relays. Each machine that waits there answers with its name."""

    def __init__(self, stack: AsyncExitStack) -> None:
        self.address = ChainAddress("127.0.0.1", free_port())
        self.relay = ChainRelay(RELAY, CHAIN, {comet_id(MEMBER.peer_id), comet_id(SEEKER.peer_id)}.__contains__)
        self._way = way_to(self.address.host, self.address.port)
        self._stack = stack

    def user(self, machine: Identity) -> RelayUser:
        async def serve(stream: ChainStream) -> None:
            stream.writer.write(machine.peer_id)
            await stream.reader.read()

        user = RelayUser(machine, CHAIN, serve)
        self._stack.push_async_callback(user.close)
        return user

    async def wait(self, machine: Identity) -> None:
        self.user(machine).wait_at({RELAY: self._way})
        await self.until_it_waits(machine)

    async def until_it_waits(self, machine: Identity) -> None:
        await until(lambda: len(self.relay._waiting.get(comet_id(machine.peer_id), ())) == relay.WAITING, every_s=0.005)

    async def answer(self, seeker: Identity, wanted: Identity) -> bytes:
        reader, writer = await self.user(seeker).reach(comet_id(wanted.peer_id), RELAY, self._way)
        self._stack.callback(writer.close)
        return await reader.read(32)


@pytest.fixture
async def scene() -> AsyncIterator[Scene]:
    async def greet(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError):
            writer.write(os.urandom(GREETING_BYTES))
            await reader.read()

    async with AsyncExitStack() as stack:
        made = Scene(stack)
        own_port = await stack.enter_async_context(port.listening(made.address, bytes, made.relay))
        stack.callback((await asyncio.start_server(greet, *own_port.comet)).close)
        yield made


async def test_a_member_reaches_a_waiting_member_as_often_as_it_asks(scene: Scene) -> None:
    assert await scene.answer(SEEKER, MEMBER) == b""
    await scene.wait(MEMBER)
    for _ in range(2 * relay.WAITING):
        assert await scene.answer(SEEKER, MEMBER) == MEMBER.peer_id
        await scene.until_it_waits(MEMBER)


async def test_a_stranger_neither_reaches_nor_waits(scene: Scene) -> None:
    await scene.wait(MEMBER)
    assert await scene.answer(STRANGER, MEMBER) == b""
    reader, writer = await scene.user(STRANGER).reach(relay.ANYBODY, RELAY, scene._way)
    with closing(writer):
        assert await reader.read() == b""


@pytest.mark.parametrize("limit", ["JOINED_MAX", "MACHINE_JOINED_MAX"])
async def test_the_relayed_connections_are_bounded(scene: Scene, monkeypatch: pytest.MonkeyPatch, limit: str) -> None:
    monkeypatch.setattr(relay, limit, 1)
    await scene.wait(MEMBER)
    assert [await scene.answer(SEEKER, MEMBER) for _ in range(2)] == [MEMBER.peer_id, b""]


async def test_a_machine_that_comes_back_replaces_its_dead_connections(scene: Scene) -> None:
    dead = [await scene.user(MEMBER).reach(relay.ANYBODY, RELAY, scene._way) for _ in range(relay.WAITING)]
    await scene.until_it_waits(MEMBER)
    await scene.wait(MEMBER)
    for reader, writer in dead:
        with closing(writer):
            assert await reader.read() == b""
    assert await scene.answer(SEEKER, MEMBER) == MEMBER.peer_id


def test_a_request_holds_for_one_chain_one_relay_and_one_connection() -> None:
    data = write_request(MEMBER, "ab" * 20, CHAIN, RELAY, b"greeting")
    assert read_request(data, CHAIN, RELAY, b"greeting") == (MEMBER.peer_id, "ab" * 20)
    cases = [(data, CHAIN + 1, RELAY, b"greeting"), (data, CHAIN, "cd" * 20, b"greeting"), (data, CHAIN, RELAY, b"another")]
    for index, byte in enumerate(data):
        cases.append((data[:index] + bytes([byte ^ 1]) + data[index + 1 :], CHAIN, RELAY, b"greeting"))
    for case in cases:
        with pytest.raises(SignatureInvalid):
            read_request(*case)


@pytest.mark.parametrize("text", ["[:::]:1/443", "[1]:1/443x", "a:65536", "a:1/65536", "a:1/0", "a", "a@b:1/443"])
def test_a_members_malformed_address_is_none(text: str) -> None:
    assert not is_address(text)


async def test_only_a_machine_that_has_answered_becomes_a_relay(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    honest = comet_id(MEMBER.peer_id)
    addresses = {machine: f"{machine}.example:4003/443" for machine in ("00" * 20, "01" * 20, honest)}
    ChainFiles(tmp_path).write_peers(addresses)
    peers = ChainPeers(ChainFiles(tmp_path), AsyncMock(), OWN, CHAIN)
    monkeypatch.setattr(port, "ask", AsyncMock(return_value=write_introduction(MEMBER, MEMBER, CHAIN, "") + b"{}"))
    await peers.others_choices()
    peers._missed["missing"] = 1
    assert list(peers._relays_among(addresses)) == [honest]


@pytest.mark.parametrize(
    ("address", "machine"), [("", ""), ("a.example:4003", "a.example"), ("[2001:db8::1]:4003/443", "[2001:db8::1]:443")]
)
def test_an_address_comes_through_cometbfts_claim(address: str, machine: str) -> None:
    assert in_claim(as_claim(address)) == address
    assert (str(read_address(address)[0]), is_address(address)) == (machine, bool(address))
