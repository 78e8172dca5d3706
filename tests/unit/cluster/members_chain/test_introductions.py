"""CometBFT has a key of its own, which only its machine can introduce."""

import asyncio
import base64
import json
import socket
from collections.abc import AsyncIterator
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from tests.doubles.ports import free_port
from tests.unit.cluster.members_chain.machines import ADDRESSES, CHAIN, MEMBER, OWN, STRANGER, way_to
from veil.base.identity import Identity, seal
from veil.base.types import Secret
from veil.cluster.members_chain import port, streams
from veil.cluster.members_chain.files import ChainAddress, ChainFiles
from veil.cluster.members_chain.peers import ChainPeers
from veil.cluster.members_chain.programs.comet_setup import comet_id, node_key
from veil.cluster.members_chain.rules.introductions import (
    ANYBODY,
    INTRODUCTION_BYTES,
    connection_key,
    read_introduction,
    write_introduction,
)
from veil.cluster.mesh.admission import Rate
from veil.errors import SignatureInvalid, Untrusted

GREETING = b'"' * streams.GREETING_BYTES


def request(node: Identity, key: Identity) -> bytes:
    return write_introduction(node, key, CHAIN, comet_id(OWN.peer_id))


@pytest.fixture
def peers(tmp_path: Path) -> ChainPeers:
    files = ChainFiles(tmp_path)
    files.write_peers(ADDRESSES)
    return ChainPeers(files, AsyncMock(), OWN, CHAIN)


@pytest.fixture
async def address() -> AsyncIterator[ChainAddress]:
    """Its port echoes introductions, and the program behind it one line in capitals."""

    async def greet(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer):
            writer.write(GREETING)
            writer.write((await reader.readline()).upper())

    address = ChainAddress("127.0.0.1", free_port())
    async with port.listening(address, bytes) as inner:
        with closing(await asyncio.start_server(greet, *inner.comet)):
            yield address


def test_cometbfts_key_neither_opens_nor_signs_for_the_node(tmp_path: Path) -> None:
    OWN.save(tmp_path / "peer.key")
    given = base64.b64decode(json.loads(node_key(ChainFiles(tmp_path)))["priv_key"]["value"])
    program = Identity(Secret(given[:32]))
    assert program.peer_id == connection_key(OWN).peer_id != OWN.peer_id
    with pytest.raises(Untrusted):
        program.open(seal(OWN.peer_id, b"password"))


def test_every_byte_the_chain_and_the_receiver_are_signed() -> None:
    data = write_introduction(OWN, MEMBER, CHAIN, ANYBODY)
    assert read_introduction(data, CHAIN, ANYBODY) == (OWN.peer_id, MEMBER.peer_id)
    cases = [(data, CHAIN + 1, ANYBODY), (data, CHAIN, "a" * 40), (data[:-1], CHAIN, ANYBODY)]
    for index, byte in enumerate(data):
        cases.append((data[:index] + bytes([byte ^ 1]) + data[index + 1 :], CHAIN, ANYBODY))
    for case in cases:
        with pytest.raises(SignatureInvalid):
            read_introduction(*case)


@pytest.mark.parametrize(("caller", "is_member"), [(MEMBER, True), (STRANGER, False)])
def test_only_a_member_is_noted_and_gets_addresses(peers: ChainPeers, caller: Identity, is_member: bool) -> None:
    key = connection_key(caller)
    answer = peers.answer(request(caller, key), ADDRESSES.__contains__)
    assert json.loads(answer[INTRODUCTION_BYTES:]) == (ADDRESSES if is_member else {})
    assert peers.machine_of(comet_id(key.peer_id)) == comet_id((caller if is_member else key).peer_id)


def test_a_member_has_one_key_beside_its_peer_key(peers: ChainPeers) -> None:
    keys = (MEMBER, connection_key(MEMBER), STRANGER, MEMBER)
    for key in keys:
        peers.answer(request(MEMBER, key), ADDRESSES.__contains__)
    assert [peers.machine_of(comet_id(key.peer_id)) in ADDRESSES for key in keys] == [True, True, False, True]


async def test_an_answer_is_bounded(address: ChainAddress, monkeypatch: pytest.MonkeyPatch) -> None:
    data = request(MEMBER, MEMBER)
    for most, answer in ((len(data), data), (len(data) - 1, None)):
        monkeypatch.setattr(port, "ANSWER_MAX_BYTES", most)
        assert await port.ask(way_to(address.host, address.port), data) == answer


async def test_a_bounded_number_of_callers_reach_cometbft(address: ChainAddress, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(port, "CALLERS_MAX", 1)
    reader, writer = await asyncio.open_connection(address.host, address.port)
    with closing(writer):
        assert await reader.readexactly(len(GREETING)) == GREETING
        writer.write(b'"')
        assert await port.ask(way_to(address.host, address.port), request(MEMBER, MEMBER)) is None
        writer.write(b"block\n")
        assert await reader.read() == b'"BLOCK\n'


async def test_a_silent_caller_is_dropped(address: ChainAddress, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(port, "INTRODUCTION_DEADLINE_S", 0.01)
    reader, writer = await asyncio.open_connection(address.host, address.port)
    with closing(writer):
        assert GREETING.startswith(await reader.read())


@pytest.mark.parametrize(("limit", "value"), [("CALLERS_PER_ADDRESS_MAX", 2), ("ADDRESS_RATE", Rate(2, 1e-6))])
async def test_one_address_leaves_room_for_others(monkeypatch: pytest.MonkeyPatch, limit: str, value: object) -> None:
    def greet(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(GREETING)
        writer.close()

    monkeypatch.setattr(port, limit, value)
    address = ChainAddress("127.0.0.1", free_port())
    async with port.listening(address, bytes) as inner:
        with closing(await asyncio.start_server(greet, *inner.comet)), ExitStack() as callers:
            for source, is_served in ((1, True), (1, True), (1, False), (2, True)):
                reader, writer = await asyncio.open_connection(address.host, address.port, local_addr=(f"127.0.0.{source}", 0))
                callers.callback(writer.close)
                assert bool(await reader.read(1)) == is_served


async def test_a_caller_that_stops_reading_is_dropped(monkeypatch: pytest.MonkeyPatch) -> None:
    async def send(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError):
            while True:
                writer.write(bytes(1 << 20))
                await writer.drain()
        dropped.set()

    dropped = asyncio.Event()
    monkeypatch.setattr(streams, "WRITE_DEADLINE_S", 0.01)
    address = ChainAddress("127.0.0.1", free_port())
    async with port.listening(address, bytes) as inner:
        with closing(await asyncio.start_server(send, *inner.comet)):
            _, writer = await asyncio.open_connection(address.host, address.port)
            with closing(writer):
                writer.write(b'"')
                await dropped.wait()


async def test_a_dead_resolver_does_not_use_up_the_deadline(address: ChainAddress, monkeypatch: pytest.MonkeyPatch) -> None:
    async def resolve(_: str, number: int | None, **options: int) -> list:
        monkeypatch.setattr(loop, "time", lambda now_s=loop.time: now_s() + 5)
        for _ in range(3):  # a deadline that has passed takes effect
            await asyncio.sleep(0)
        return socket.getaddrinfo(address.host, number, **options)

    loop = asyncio.get_running_loop()
    monkeypatch.setattr(loop, "getaddrinfo", resolve)
    data = request(MEMBER, MEMBER)
    assert await port.ask(way_to("member.example", address.port), data) == data


@pytest.mark.parametrize(("answer", "key"), [(None, connection_key(MEMBER)), (b"", MEMBER)])
async def test_a_silent_member_is_dialled_by_its_noted_key(
    peers: ChainPeers, monkeypatch: pytest.MonkeyPatch, answer: bytes | None, key: Identity
) -> None:
    monkeypatch.setattr(port, "ask", AsyncMock(return_value=answer))
    peers.answer(request(MEMBER, connection_key(MEMBER)), ADDRESSES.__contains__)
    await peers.connect(ADDRESSES.keys(), is_current=True)
    assert peers._comet.call.call_args.kwargs["peers"] == [f"{comet_id(key.peer_id)}@member.example:4003"]


async def test_a_hang_up_makes_no_old_release_of_a_member_that_has_introduced_itself(
    peers: ChainPeers, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(port, "ask", AsyncMock(return_value=b""))
    assert len(await peers.others_choices()) == 1
    peers.answer(request(MEMBER, connection_key(MEMBER)), admits=bool)
    assert await peers.others_choices() == []
