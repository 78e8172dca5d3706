"""A machine that has stopped to answer costs one wait, and is found again without any program that waits for it."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable

import pytest

from tests.waiting import until
from veil.base.identity import Identity
from veil.base.types import ClusterId, PeerId
from veil.host.services import sockets
from veil.host.services.carrier.connections import NO_ANSWER, YES, Connections
from veil.host.services.encryption import server_context
from veil.host.services.meeting import Meetings
from veil.host.services.state import ServiceAddress

SHORT_S = 0.3
PATIENCE_S = 20.0
ANSWER_S = "veil.host.services.carrier.connections.CONNECT_S"
"""A test shortens this only while no answer can come."""


class Far:
    """Another node, which can fall silent."""

    def __init__(self) -> None:
        self.identity = Identity.generate()
        self.silent = False
        self.begun = 0
        self.asked, self.ended = asyncio.Event(), asyncio.Event()

    @property
    def peer(self) -> PeerId:
        return self.identity.peer_id

    async def start(self) -> None:
        self.server = await asyncio.start_server(self._serve, "127.0.0.1", 0, ssl=server_context(self.identity))

    def address_of(self, peer: PeerId) -> ServiceAddress | None:
        port = self.server.sockets[0].getsockname()[1]
        return ServiceAddress(peer=peer, hosts=("127.0.0.1",), port=port) if peer == self.peer else None

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.begun += 1
        with contextlib.suppress(OSError, EOFError, asyncio.CancelledError):
            while True:
                await reader.readexactly(4)  # the client's address
                await reader.readexactly(int.from_bytes(await reader.readexactly(4)))
                self.asked.set()
                if not self.silent:
                    writer.write(YES)
        self.ended.set()
        writer.close()


def connecting_to(address_of: Callable[[PeerId], ServiceAddress | None]) -> Connections:
    return Connections(address_of, Meetings(Identity.generate(), lambda: ClusterId(bytes(32))))


@pytest.fixture
async def far(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Far]:
    monkeypatch.setattr(sockets, "CONNECT_S", PATIENCE_S)
    monkeypatch.setattr(ANSWER_S, PATIENCE_S)
    monkeypatch.setattr("veil.host.services.carrier.connections.AWAY_S", 0.01)
    made = Far()
    await made.start()
    yield made
    made.server.close()


async def test_an_idle_connection_is_used_again(far: Far) -> None:
    connections = connecting_to(far.address_of)
    shared = await connections.open(far.peer, b"asked", b"shop")
    connections.keep(far.peer, shared)
    assert await connections.open(far.peer, b"asked", b"shop") is shared
    shared.abort()
    assert far.begun == 1


async def test_a_silent_machine_costs_one_wait(far: Far, monkeypatch: pytest.MonkeyPatch) -> None:
    connections = connecting_to(far.address_of)
    for shared in [await connections.open(far.peer, b"asked", b"shop") for _ in range(3)]:
        connections.keep(far.peer, shared)
    far.silent = True
    monkeypatch.setattr(ANSWER_S, SHORT_S)
    with pytest.raises(TimeoutError, match=NO_ANSWER):
        await connections.open(far.peer, b"asked", b"shop")
    monkeypatch.setattr(ANSWER_S, PATIENCE_S)
    assert connections.is_away(far.peer)
    far.silent = False
    await until(lambda: not connections.is_away(far.peer) and far.begun >= 4, PATIENCE_S, every_s=0.01)
    (await connections.open(far.peer, b"asked", b"shop")).abort()
    assert far.begun == 4, "it was found by a connection that waits for the next program"


@pytest.mark.parametrize("reason", [TimeoutError, asyncio.CancelledError])
async def test_a_request_that_is_given_up_ends_its_connection(
    far: Far, monkeypatch: pytest.MonkeyPatch, reason: type[BaseException]
) -> None:
    """Otherwise a late answer would leave the replica with a client that never speaks and never ends."""
    monkeypatch.setattr("veil.host.services.carrier.connections.AWAY_S", PATIENCE_S)
    far.silent = True
    opening = asyncio.create_task(connecting_to(far.address_of).open(far.peer, b"asked", b"shop"))
    if reason is TimeoutError:
        monkeypatch.setattr(ANSWER_S, SHORT_S)
    else:
        await far.asked.wait()
        opening.cancel()
    with pytest.raises(reason):
        await opening
    async with asyncio.timeout(PATIENCE_S):
        await far.ended.wait()


async def test_another_node_at_its_address_is_not_taken_for_it(far: Far) -> None:
    other = Identity.generate().peer_id
    connections = connecting_to(lambda peer: far.address_of(far.peer))
    with pytest.raises(ConnectionError, match="a node other than"):
        await connections.open(other, b"asked", b"shop")


def test_no_step_outlasts_what_a_program_is_told() -> None:
    assert sockets.CONNECT_S == 2.0, "docs/how-to/connect-workloads.md says two seconds"
