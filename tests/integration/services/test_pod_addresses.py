"""Connections between Pods on two nodes, by address: real links, rules, processes and TLS."""

import select
import shutil
import socket
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from bench.mesh.wires import Wire
from tests.integration.agent.company import REFUSED, Company, company, reach
from tests.integration.services.carriers import DOOR, PORT, Node
from tests.waiting import ENOUGH_S, until
from veil.model.wire.network_policies import NamespacePolicies, ReadPolicy, RuledWorkload

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(shutil.which("nft") is None, reason="no nft: apt-get install nftables"),
]

UNLISTED = 4711
WEB, DB, CACHE, STRANGER, UNUSED = "10.48.0.2", "10.48.1.2", "10.48.1.3", "10.48.1.4", "10.48.1.5"


@pytest.fixture
def lan() -> Iterator[Company]:
    with company(nodes=2) as made:
        yield made


@pytest.fixture
async def nodes(lan: Company, tmp_path: Path) -> AsyncIterator[list[Node]]:
    made = [Node(tmp_path / f"n{number}", wire) for number, wire in enumerate(lan.nodes)]
    for number, node in enumerate(made):
        node.block = number
    for node in made:
        node.learn(made, ready=False, is_open=True)
        node.start()
    await until(lambda: not any(reach(lan.lan, node.wire.address, DOOR, timeout_s=0.2) == REFUSED for node in made), every_s=0.05)
    yield made
    for node in made:
        await node.close()


def heard(end: Wire, address: str) -> bytes:
    """Ends its own side at once, so that the node does not wait for a Pod to appear."""
    with end.inside(), suppress(ConnectionError), socket.create_connection((address, PORT), ENOUGH_S) as program:
        with suppress(OSError):
            program.shutdown(socket.SHUT_WR)
        return program.recv(99)
    return b""


def datagrams(end: Wire) -> socket.socket:
    with end.inside():
        made = socket.socket(type=socket.SOCK_DGRAM)
    made.settimeout(ENOUGH_S)
    made.bind(("0.0.0.0", UNLISTED))
    return made


async def test_an_address_leads_to_its_pod_within_the_namespace_and_its_policies(lan: Company, nodes: list[Node]) -> None:
    near, far = nodes
    web, outsider = await near.attach("team-a", "web"), await near.attach("team-b", "outsider")
    db, cache, stranger = await far.attach("team-a", "db"), await far.attach("team-a", "cache"), await far.attach("team-b", "db")
    for name, end in (("web", web), ("db", db), ("cache", cache), ("stranger", stranger)):
        lan.answer(end, UNLISTED, name)
        lan.answer(end, PORT, name)
    assert reach(web, DB, UNLISTED) == f"db {WEB}"
    assert reach(db, WEB, UNLISTED) == f"web {DB}"
    assert reach(far.wire, STRANGER, PORT).startswith("stranger ")
    assert heard(web, STRANGER) == heard(web, UNUSED) == heard(outsider, DB) == b""

    with datagrams(web) as client:
        for end, address in ((db, DB), (cache, CACHE)):
            with datagrams(end) as server:
                for _ in range(int(ENOUGH_S)):  # a busy node may drop one
                    client.sendto(address.encode(), (address, UNLISTED))
                    if select.select([server], [], [], 1)[0]:
                        break
                data, sender = server.recvfrom(99)
                assert sender[0] == WEB
                server.sendto(data, sender)
                assert client.recvfrom(99) == (address.encode(), (address, UNLISTED))

    places = (("cache", far), ("db", far), ("web", near))
    workloads = tuple(RuledWorkload(name=name, peers=(node.identity.peer_id,)) for name, node in places)
    closed = NamespacePolicies(workloads=workloads, policies=(ReadPolicy(selected=("db",), ingress=(), egress=None),))
    far.learn(nodes, is_open=True, policies=closed)
    assert heard(web, DB) == b""
    assert reach(web, CACHE, UNLISTED).startswith("cache ")
