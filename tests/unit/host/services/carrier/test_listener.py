"""Strangers at the door of services have some handshakes, and members as many as they need."""

import asyncio
import socket

import pytest

from tests.waiting import ENOUGH_S, until
from veil.base.identity import Identity
from veil.base.types import ClusterId
from veil.cluster.mesh.admission import Rate
from veil.host.services.carrier.connections import YES, Connections
from veil.host.services.carrier.listener import PeerListener
from veil.host.services.carrier.resolver import bound
from veil.host.services.encryption import server_context
from veil.host.services.meeting import Meetings
from veil.host.services.relay import Stream
from veil.host.services.state import ServiceAddress

BURST = 6


class Replicas:
    """In the place of what serves Instances: says yes."""

    async def serve(self, shared: Stream, on_identified) -> None:
        size = int.from_bytes(await shared.reader.readexactly(4))
        on_identified(await shared.reader.readexactly(size))
        shared.writer.write(YES)
        await shared.reader.read()
        shared.writer.close()


async def test_handshakes_that_lead_to_nothing_are_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.host.services.carrier.listener.ADDRESS", Rate(BURST, 0.01))
    for limit in ("sockets.CONNECT_S", "carrier.connections.CONNECT_S", "carrier.listener.HANDSHAKE_S"):
        monkeypatch.setattr(f"veil.host.services.{limit}", 2 * ENOUGH_S)
    identity, bound = Identity.generate(), socket.socket()
    bound.bind(("127.0.0.1", 0))
    meetings = Meetings(identity, lambda: ClusterId(bytes(32)))
    listener = PeerListener(bound, server_context(identity), Replicas(), meetings)  # type: ignore[arg-type]
    places = {identity.peer_id: ServiceAddress(peer=identity.peer_id, hosts=("127.0.0.1",), port=listener.place[1])}
    member = Connections(places.get, meetings)
    for _ in range(2 * BURST):
        (await member.open(identity.peer_id, b"me", b"shop")).abort()
    strangers = [await asyncio.open_connection(*listener.place) for _ in range(BURST + 4)]
    ended = [asyncio.create_task(reader.read()) for reader, _ in strangers]
    await until(lambda: sum(one.done() for one in ended) >= 4)
    assert sum(one.done() for one in ended) == 4
    with pytest.raises((OSError, EOFError)):
        await member.open(identity.peer_id, b"me", b"shop")
    for _, writer in strangers:
        writer.close()
    await asyncio.gather(*ended, return_exceptions=True)
    listener.close()


def test_a_port_is_free_as_soon_as_its_process_has_ended() -> None:
    with bound("127.0.0.1", 0, socket.SOCK_STREAM) as listener:
        listener.listen()
        place = listener.getsockname()
        with socket.create_connection(place) as caller:
            listener.accept()[0].close()  # the end that closes first keeps the connection's number
            assert caller.recv(1) == b""
    with socket.create_server(place) as again:
        assert again.getsockname() == place
