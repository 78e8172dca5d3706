"""Connections between Instances on two nodes, by name: real links, rules, processes and TLS."""

import asyncio
import collections
import hashlib
import shutil
import socket
import threading
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import pytest

from bench.mesh.wires import Wire
from tests.integration.agent.company import REFUSED, SILENT, Company, company, reach
from tests.integration.services.carriers import ASKED, DOOR, ECHO, PLUGINS, PORT, SECRET, Node, Sniffer, ask, echo, receive_all
from tests.waiting import ENOUGH_S
from veil.base.types import PeerId
from veil.host.services.carrier.resolver import bound
from veil.model.wire.network_policies import NamespacePolicies, PolicyRule, ReadPolicy, RuledWorkload

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(not (PLUGINS / "ptp").exists(), reason="no CNI plugins: apt-get install containernetworking-plugins"),
    pytest.mark.skipif(shutil.which("nft") is None, reason="no nft: apt-get install nftables"),
]


class Pair:
    """db on both nodes; web, and a stranger's, on the first."""

    def __init__(self, directory: Path, lan: Company) -> None:
        self.nodes = [Node(directory / f"n{number}", wire) for number, wire in enumerate(lan.nodes)]
        self.first, self.second = self.nodes
        self.lan = lan

    async def start(self) -> None:
        self.db = [await node.attach("team-a", "db", number) for number, node in enumerate(self.nodes)]
        self.web, self.other = await self.first.attach("team-a", "web"), await self.first.attach("team-b", "other")
        for node in self.nodes:
            node.learn(self.nodes)
            node.start()
        self.address = await self.ask("db")
        while reach(self.first.wire, self.second.wire.address, DOOR, timeout_s=0.2) == REFUSED:
            await asyncio.sleep(0.05)

    async def ask(self, name: str) -> str:
        return await ask(self.web, name)

    async def reached(self, count: int = 20) -> tuple[dict[str, int], float]:
        """Who answers at ``db``, how often, and how long the slowest took."""
        found, slowest_s = collections.Counter[str](), 0.0
        for _ in range(count):
            began_s = time.monotonic()
            found[(await asyncio.to_thread(reach, self.web, self.address, PORT, timeout_s=15)).split()[0]] += 1
            slowest_s = max(slowest_s, time.monotonic() - began_s)
        return dict(found), slowest_s


@pytest.fixture
def lan() -> Iterator[Company]:
    with company(nodes=2) as made:
        yield made


@pytest.fixture
async def pair(lan: Company, tmp_path: Path) -> AsyncIterator[Pair]:
    made = Pair(tmp_path, lan)
    await made.start()
    yield made
    for node in made.nodes:
        await node.close()


async def test_a_name_leads_to_every_ready_replica_and_past_those_that_died(pair: Pair) -> None:
    assert pair.address.startswith("198.1")
    listeners = [pair.lan.answer(end, PORT, f"db{number}") for number, end in enumerate(pair.db)]
    found, slowest_s = await pair.reached(40)
    assert set(found) == {"db0", "db1"}
    print(f"{found}, slowest {slowest_s * 1000:.0f} ms")
    assert await pair.ask("1.db.team-a") != pair.address
    assert reach(pair.web, await pair.ask("1.db.team-a"), PORT).startswith("db1 ")

    outside = {reach(pair.lan.lan, pair.first.wire.address, PORT).split()[0] for _ in range(20)}
    assert outside == {"db0", "db1"}, "a client of the service's entrance"

    assert reach(pair.other, pair.address, PORT) == REFUSED, "another namespace's"
    assert reach(pair.web, pair.address, 81) == REFUSED, "nobody lists the port"

    listeners[0].shutdown(socket.SHUT_RDWR)
    assert (await pair.reached())[0] == {"db1": 20}, "nobody told the node"
    pair.second.processes[0].kill()
    assert (await pair.reached(1))[0] == {REFUSED: 1}, "both are gone"


async def test_datagrams_go_to_every_ready_replica_each_flow_to_one(pair: Pair) -> None:
    """The largest there are, and empty ones. A socket can speak with several services."""
    for number, end in enumerate(pair.db):
        answer_datagrams(end, f"db{number}")
    found = set()
    for _ in range(20):
        with speaking(pair.web) as asking:
            sent = [b"", b"a", b"b" * 65000]
            answers = [await asyncio.to_thread(ask_datagram, asking, (pair.address, ASKED), one) for one in sent]
            (name,) = {answer[:3] for answer in answers}
            assert [answer[3:] for answer in answers] == sent
            found.add(name)
    assert found == {b"db0", b"db1"}
    one, other = await pair.ask("0.db"), await pair.ask("1.db")
    with speaking(pair.web) as asking:
        for _ in range(2):
            assert (await asyncio.to_thread(ask_datagram, asking, (one, ASKED), b"x")) == b"db0x"
            assert (await asyncio.to_thread(ask_datagram, asking, (other, ASKED), b"y")) == b"db1y"
    with speaking(pair.other) as asking, pytest.raises(TimeoutError):
        ask_datagram(asking, (pair.address, ASKED), b"x", tries=1)


async def test_policies_hold_between_nodes_and_whoever_lies_gets_nowhere(pair: Pair) -> None:
    """The node of whoever connects says who it is; the replica's node believes it as far as a home node says the same."""
    pair.lan.answer(pair.db[1], PORT, "db1")
    first, second = (node.identity.peer_id for node in pair.nodes)
    address = await pair.ask("1.db.team-a")

    def policies(allowed: str, *, web_runs_at: PeerId = first) -> NamespacePolicies:
        fields = {"selected": None, "anybody": False, "workloads": (allowed,), "networks": (), "ports": (), "resolves": False}
        known = (RuledWorkload(name="db", peers=(first, second)), RuledWorkload(name="web", peers=(web_runs_at,)))
        return NamespacePolicies(
            workloads=known, policies=(ReadPolicy(selected=("db",), ingress=(PolicyRule(**fields),), egress=None),)
        )

    async def tried(timeout_s: float = 2) -> str:
        return (await asyncio.to_thread(reach, pair.web, address, PORT, timeout_s=timeout_s)).split()[0]

    for node in pair.nodes:
        node.learn(pair.nodes, policies=policies("web"))
    assert await tried(ENOUGH_S) == "db1"
    pair.second.learn(pair.nodes, policies=policies("other"))
    assert await tried() == SILENT, "it waits for a replica that lets it in"
    pair.second.learn(pair.nodes, policies=policies("web", web_runs_at=second))
    assert await tried() == SILENT, "no home node says that web runs there"
    pair.first.learn(pair.nodes, policies=policies("other"))
    assert await tried(ENOUGH_S) == REFUSED, "its own node knows better"
    assert reach(pair.lan.lan, pair.first.wire.address, PORT) == REFUSED, "a client from outside"


async def test_a_node_without_a_home_nodes_word_gets_nowhere(pair: Pair) -> None:
    pair.lan.answer(pair.db[1], PORT, "db1")
    assert (await pair.reached(4))[0] == {"db1": 4}
    pair.first.learn(pair.nodes, homes=pair.first.identity)
    refused = asyncio.create_task(pair.reached(1))
    await asyncio.sleep(2)
    assert not refused.done(), "it signed its ticket itself"
    pair.first.learn(pair.nodes)
    assert (await refused)[0] == {"db1": 1}, "who waits profits from what is heard later"


async def test_each_direction_ends_by_itself_and_nobody_on_the_wire_reads_along(pair: Pair) -> None:
    """8 MiB each way, in one connection that a newer process at both ends does not break."""
    echo(pair.db[1])
    seen = Sniffer(pair.lan.lan)
    address = await pair.ask("1.db.team-a")
    with pair.web.inside():
        program = socket.create_connection((address, ECHO), 5)
    with closing(program):
        program.sendall(SECRET)
        assert await asyncio.to_thread(program.recv, 99) == SECRET
        for node in pair.nodes:
            node.start()
            node.processes[0].terminate()
        data = SECRET * (8 * 2**20 // len(SECRET))
        sending = threading.Thread(target=lambda: (program.sendall(data), program.shutdown(socket.SHUT_WR)))
        sending.start()
        got = await asyncio.to_thread(receive_all, program)
        sending.join()
    for node in pair.nodes:
        assert await asyncio.to_thread(node.processes[0].wait, 20) == 0, "with its last connection"
    assert hashlib.sha256(got).digest() == hashlib.sha256(data).digest()
    assert seen.stop() > 100
    assert seen.found == 0


def test_small_messages_leave_at_once() -> None:
    """asyncio turns Nagle's algorithm off where a socket names its protocol. Each connection would take 40 ms longer."""
    with bound("127.0.0.1", 0, socket.SOCK_STREAM) as listener:
        assert listener.proto == socket.IPPROTO_TCP


@contextmanager
def speaking(end: Wire) -> Iterator[socket.socket]:
    with end.inside():
        asking = socket.socket(type=socket.SOCK_DGRAM)
    with asking:
        yield asking


def ask_datagram(asking: socket.socket, to: tuple[str, int], data: bytes, *, tries: int = 10) -> bytes:
    """The answer, from where it was asked. Who speaks by UDP asks again."""
    asking.settimeout(1)
    for _ in range(tries):
        asking.sendto(data, to)
        with suppress(TimeoutError):
            while (answer := asking.recvfrom(1 << 16))[0][len("db0") :] != data:
                pass  # an answer to what was asked before
            assert answer[1] == to
            return answer[0]
    raise TimeoutError


def answer_datagrams(end: Wire, name: str) -> None:
    """With the name, and what was asked."""
    with end.inside():
        listener = socket.socket(type=socket.SOCK_DGRAM)
        listener.bind(("0.0.0.0", ECHO))

    def run() -> None:
        with listener:
            while True:
                data, client = listener.recvfrom(1 << 16)
                listener.sendto(name.encode() + data, client)

    threading.Thread(target=run, daemon=True).start()
