"""One namespace's connections leave room for another's, at the node that makes them and at the one that accepts them."""

import asyncio
from unittest.mock import Mock

import pytest

from veil.base.types import PeerId
from veil.host.services.carrier import incoming
from veil.host.services.carrier.connections import HANDSHAKES_MAX, NO, YES, Connections
from veil.host.services.relay import Stream

pytestmark = pytest.mark.looptime
PEER = PeerId(bytes(32))


def saying(data: bytes) -> Stream:
    reader = asyncio.StreamReader()
    reader.feed_data(data)
    return Stream(reader, Mock(get_extra_info={"peername": ("peer",)}.get))


async def test_a_handshake_does_not_queue_behind_those_of_another_namespace(monkeypatch: pytest.MonkeyPatch) -> None:
    connections = Connections(lambda peer: None, Mock())
    monkeypatch.setattr(connections, "_connect", lambda peer: asyncio.sleep(1, saying(YES)))
    flood = asyncio.gather(*(connections.open(PEER, b"", b"greedy") for _ in range(3 * HANDSHAKES_MAX)))
    await asyncio.sleep(0.1)
    began_s = asyncio.get_running_loop().time()
    await connections.open(PEER, b"", b"modest")
    assert asyncio.get_running_loop().time() - began_s == pytest.approx(1)
    await flood


async def test_a_namespace_gets_its_share_of_incoming_connections_and_gives_them_back(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(incoming, "CONNECTIONS_MAX", 3)
    monkeypatch.setattr(incoming, "answer", lambda *asked: asyncio.sleep(1, False))
    node = incoming.Incoming(Mock(), Mock())
    monkeypatch.setattr(node, "_admit", lambda namespace, *_: incoming._Admitted(namespace, lambda: "instance", 53, "UDP"))
    for _ in range(2):
        streams = [saying(b"\0\0\0\1" + namespace.encode()) for namespace in "aaabc"]
        await asyncio.gather(*map(node.serve, streams))
        assert [one.writer.write.call_args.args[0] for one in streams] == [YES, YES, NO, YES, NO]
