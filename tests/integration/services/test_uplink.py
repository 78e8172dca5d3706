"""The host's end of an uplink: a real namespace, rules, carrier and TLS. The test is the home node and the stand-in."""

import asyncio
import shutil
import socket
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from bench.mesh.wires import Wire
from tests.doubles.holders import ShownHolders
from tests.integration.agent.company import INTERNET, REFUSED, Company, at, company, reach, run
from tests.integration.services.carriers import CLUSTER, DOOR, HOME, Node
from tests.waiting import ENOUGH_S, until
from veil.base.identity import Identity, peer_id_text
from veil.base.types import Generation, ReplicaKey
from veil.errors import Forbidden, MeshUnavailable, NotFound
from veil.host.agent.plan.network_spec import Network
from veil.host.services.meeting import make_token
from veil.host.services.relay import Stream
from veil.host.services.state import Meeting, ServiceAddress, Uplink
from veil.host.services.uplink_requests import request_uplink
from veil.host.uplink.frames import CATCH_ALL, PORTS, TCP, UDP, FlowTarget, OpenPorts, ports_in
from veil.host.uplink.multiplexer import Multiplexer
from veil.host.uplink.sockets import connected, new_socket
from veil.model.wire.objects import object_id
from veil.node.peers.uplinks import HomeUplinks

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(shutil.which("nft") is None, reason="no nft: apt-get install nftables"),
]

UPLINK = Uplink("10.244.1.7", ("10.244.0.0/16", "10.96.0.0/12"))
KEY = ReplicaKey(object_id("team-a", "pod"), Generation(1), 0)
MEMBER = Identity.generate()


class FarEnd:
    """Answers each flow with its target."""

    def __init__(self, stack: ExitStack) -> None:
        self.ports: OpenPorts = frozenset()
        self.flows = Multiplexer(self._dial, lambda _, body: setattr(self, "ports", ports_in(body)), is_host=False)
        self._stack = stack
        stack.callback(self.flows.close)

    def _pair(self, protocol: int) -> tuple[socket.socket, socket.socket]:
        near, far = socket.socketpair(type=socket.SOCK_STREAM if protocol == TCP else socket.SOCK_DGRAM)
        near.setblocking(False)
        far.setblocking(False)
        return near, self._stack.enter_context(far)

    async def _dial(self, target: FlowTarget) -> socket.socket:
        near, far = self._pair(target.protocol)
        far.send(f"{target.address}:{target.port}".encode())
        return near

    def connect(self, address: str, port: int) -> socket.socket:
        near, far = self._pair(TCP)
        self.flows.carry(FlowTarget(TCP, address, port), near)
        return far

    async def serve(self, stream: Stream) -> None:
        self.flows.attach(stream.writer)
        while data := await stream.reader.read(1 << 16):
            self.flows.feed(data)


@pytest.fixture
def lan() -> Iterator[Company]:
    with company(nodes=2) as made:
        yield made


@pytest.fixture
async def node(lan: Company, tmp_path: Path) -> AsyncIterator[Node]:
    made = Node(tmp_path / "host", lan.nodes[0])
    made.learn([made], ready=False, members=[SimpleNamespace(identity=one) for one in (HOME, MEMBER)])
    yield made
    await made.close()


async def heard(connection: socket.socket) -> bytes:
    return await asyncio.wait_for(asyncio.get_running_loop().sock_recv(connection, 99), ENOUGH_S)


async def patiently(attach: Callable[[], Awaitable[Stream]]) -> Stream:
    """On a busy machine a handshake may miss its deadline."""
    async with asyncio.timeout(ENOUGH_S):
        while True:
            with suppress(TimeoutError, MeshUnavailable):
                return await attach()


async def test_an_instance_lives_in_the_network_of_its_uplink(lan: Company, node: Node) -> None:
    home, loop = node.networks.home(KEY.text), asyncio.get_running_loop()
    network = Network(home=home, namespace="team-a", names=("pod-1-0", "pod"), uplink=UPLINK)
    await node.networks.attach(network)
    node.start()  # in the tests it sees no later mounts
    await node.networks.prepare(network)
    pod, neighbour = at(home / "netns"), await node.attach("team-a", "db")
    assert node.networks.addresses(KEY.text).own == UPLINK.address
    assert f"{UPLINK.address} pod" in " ".join((home / "hosts").read_text().split())
    assert [("pod" in one.read_text()) + ("db" in one.read_text()) for one in home.parent.glob("*/hosts")] == [1, 1]

    with ExitStack() as stack:

        def made(protocol: int, end: Wire = pod) -> socket.socket:
            with end.inside():
                return stack.enter_context(new_socket(protocol))

        def listener(address: str, end: Wire = pod) -> tuple[socket.socket, int]:
            (one := made(TCP, end)).bind((address, 0))
            one.listen()
            return one, one.getsockname()[1]

        early, question = await connected(made(TCP), "10.96.0.9", 80), await connected(made(UDP), "10.96.0.10", 53)
        question.send(b"?")
        assert early.getsockname()[0] == UPLINK.address

        with lan.lan.inside():
            with pytest.raises(NotFound):
                await patiently(lambda: request_uplink(MEMBER, CLUSTER, node.door(), KEY))
            stream = await patiently(lambda: request_uplink(HOME, CLUSTER, node.door(), KEY))
        far = FarEnd(stack)
        serving = asyncio.create_task(far.serve(stream))
        assert (await heard(early), await heard(question)) == (b"10.96.0.9:80", b"10.96.0.10:53"), "both were held"

        (_, private), (server, port) = listener("127.0.0.1"), listener("0.0.0.0")
        await until(lambda: far.ports == {(TCP, port)})
        assert await heard(far.connect("127.0.0.1", private)) == b""
        far.connect(UPLINK.address, port).send(b"hello")
        assert await heard(stack.enter_context((await loop.sock_accept(server))[0])) == b"hello"

        links = {one.workload: one.address for one in node.supervisor.served}
        assert reach(neighbour, links["pod"], port) == REFUSED
        assert reach(pod, links["db"], listener("0.0.0.0", neighbour)[1]) == REFUSED

        assert reach(pod, INTERNET, 80).startswith("company")
        far.flows.send(CATCH_ALL)
        await until(lambda: "everything" in run("nsenter", f"--net={home / 'netns'}", "nft", "list", "tables"))
        assert await heard(await connected(made(TCP), INTERNET, 80)) == f"{INTERNET}:80".encode()

        node.learn([node], ready=False)
        assert (await asyncio.wait([serving], timeout=ENOUGH_S))[0], "the stream ends with its node's membership"
        serving.exception()


async def test_a_home_node_attaches_where_a_host_behind_nat_waits(lan: Company, node: Node, tmp_path: Path) -> None:
    network = Network(home=node.networks.home(KEY.text), namespace="team-a", names=("pod",), uplink=UPLINK)
    await node.networks.attach(network)
    home, host = Node(tmp_path / "home", lan.nodes[1]), node.identity.peer_id
    (home.directory / "peer.key").unlink()
    HOME.save(home.directory / "peer.key")
    home.learn([node])
    token = make_token(HOME, CLUSTER, (HOME.peer_id, host), time.time())
    node.supervisor.meet([Meeting(peer=HOME.peer_id, hosts=(home.wire.address,), port=DOOR, token=token)])
    member = Mock(identity=HOME, cluster=CLUSTER)
    found = Mock(address_of=AsyncMock(return_value=ServiceAddress(peer=host, hosts=(), port=DOOR, token=token)))
    uplinks = HomeUplinks(member, ShownHolders(), found, home.supervisor, f"0.0.0.0:{DOOR}")
    spec = {"workload": "pod", "generation": 1, "replica": 0}
    instance = {"metadata": {"namespace": "team-a", "name": "pod-1-0"}, "spec": spec, "status": {"peer": peer_id_text(host)}}
    member.projection.namespace().homes = ()
    with pytest.raises(Forbidden):
        await uplinks.attach(instance)
    member.projection.namespace().homes = (HOME.peer_id,)
    home.start()
    try:
        await until(lambda: home.supervisor.port)
        node.start()
        await node.networks.prepare(network)
        with home.wire.inside():
            stream = await patiently(lambda: uplinks.attach(instance))
        assert await stream.reader.readexactly(1) == bytes([PORTS])
        stream.abort()
    finally:
        await home.close()
