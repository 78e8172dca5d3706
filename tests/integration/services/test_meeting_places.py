"""Instances on machines behind routers that forward nothing are reached by name."""

import asyncio
import shutil
import socket
import threading
import time
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from bench.mesh.nat_wires import lacks, nat_wires
from bench.mesh.wires import Wire
from tests.integration.services.carriers import CLUSTER, DOOR, ECHO, PLUGINS, SECRET, Node, Sniffer, ask, echo, receive_all
from veil.host.services.meeting import make_token
from veil.host.services.state import Meeting, ServiceAddress

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(not (PLUGINS / "ptp").exists(), reason="no CNI plugins: apt-get install containernetworking-plugins"),
    pytest.mark.skipif(shutil.which("nft") is None, reason="no nft: apt-get install nftables"),
    pytest.mark.skipif(bool(lacks()), reason=f"no routers and firewalls: {lacks()}"),
]


class Three:
    """db is at home, and web at another one; the third machine is open to everybody, and has a web as well."""

    def __init__(self, directory: Path, wires: list[Wire]) -> None:
        self.nodes = [Node(directory / f"n{number}", wire) for number, wire in enumerate(wires)]
        self.home, self.away, self.third = self.nodes

    async def start(self) -> None:
        self.db = await self.home.attach("team-a", "db")
        self.webs = {node: await node.attach("team-a", "web", number) for number, node in enumerate((self.away, self.third))}
        for node in self.nodes:
            self.tell(node)
            node.start()

    def tell(self, node: Node, *doors: ServiceAddress) -> None:
        node.learn([self.home], members=self.nodes, doors=[*doors])

    def meet(self, seeker: Node, *, at: Node) -> None:
        """What the nodes agree on over the mesh."""
        waiter, peer = self.home.identity.peer_id, seeker.identity.peer_id
        token = make_token(at.identity, CLUSTER, (peer, waiter), time.time())
        hosts = () if at is seeker else (at.wire.address,)
        self.tell(seeker, ServiceAddress(peer=waiter, hosts=hosts, port=DOOR, token=token))
        self.home.supervisor.meet([Meeting(peer=peer, hosts=(at.wire.address,), port=DOOR, token=token)])


@pytest.fixture
async def three(tmp_path: Path) -> AsyncIterator[Three]:
    with nat_wires("home", "home", "open") as network:
        made = Three(tmp_path, [network.add() for _ in range(3)])
        try:
            await made.start()
            yield made
        finally:
            for node in made.nodes:
                await node.close()


async def test_by_a_call_back_or_over_a_third_that_reads_nothing(three: Three) -> None:
    seen = Sniffer(three.third.wire)
    await _talk(three, three.away)
    assert seen.stop() > 100
    assert seen.found == 0
    await _talk(three, three.third)


async def _talk(three: Three, seeker: Node) -> None:
    three.meet(seeker, at=three.third)
    echo(three.db)
    web, data = three.webs[seeker], SECRET * 100_000
    address = await ask(web, "db")
    with web.inside():
        program = socket.create_connection((address, ECHO), 20)
    with program:
        sending = threading.Thread(target=lambda: (program.sendall(data), program.shutdown(socket.SHUT_WR)))
        sending.start()
        assert await asyncio.to_thread(receive_all, program) == data
        sending.join()
