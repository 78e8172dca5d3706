"""What it costs to reach an instance of another node by its workload's name: ``make bench-services``.

Two nodes in network namespaces, each with its real links, rules and process. In turn with it go the same bytes by plain TCP
between the two, and through a tunnel of wireguard-go. Needs root, nftables and the CNI plugins. What else runs on the machine
shows in all figures.

On two shared cores, Veil carries 528 MB/s for 3.0 CPU seconds a GB, wireguard-go 20220316 50 MB/s for 34.1, and plain TCP 2,608
MB/s.
"""

import argparse
import asyncio
import json
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import ExitStack, asynccontextmanager, contextmanager
from dataclasses import asdict, dataclass
from ipaddress import IPv4Network
from pathlib import Path

import psutil

from bench.mesh.wires import Wire, wires
from bench.wireguard import tunnel
from veil.base.identity import Identity
from veil.base.settings.values import USUAL_POD_NETWORK
from veil.base.types import ClusterId, Generation, ReplicaKey, namespace_of
from veil.host.agent.network.firewall import Attached, gateway_of
from veil.host.agent.network.networks import networks_in
from veil.host.agent.network.own_block import OwnBlock
from veil.host.agent.plan.network_spec import Network
from veil.host.services.state import STATE, Replica, ServedInstance, Service, ServiceAddress, ServiceBackend, Space
from veil.host.services.supervisor import CarrierSupervisor
from veil.host.services.tickets import issue_ticket
from veil.model.wire.codec import encode
from veil.model.wire.objects import object_id

SUBNET = IPv4Network("10.88.0.0/24")
PLUGINS = Path("/usr/lib/cni")
CLUSTER = ClusterId(bytes(32))
NAMESPACE, PORT, DOOR = "bench", 80, 4002
CONNECTIONS = 200
CHUNK = bytes(1 << 20)
DATAGRAMS, DATAGRAM = 2000, bytes(100)
READY_S = 20.0
SLOWER = 8
"""By how much less goes through the tunnel, so that it takes no longer."""


@dataclass(frozen=True, kw_only=True)
class Costs:
    """Medians of all rounds. CPU is that of both nodes' processes together; ``connect_ms`` is until the first answer."""

    by_name_mb_per_s: float
    by_name_cpu_s_per_gb: float
    by_name_connect_ms: float
    plain_mb_per_s: float
    wireguard_mb_per_s: float = 0.0
    wireguard_cpu_s_per_gb: float = 0.0
    datagram_ms: float
    """There and back, by UDP."""
    datagram_cpu_ms: float
    plain_datagram_ms: float


@dataclass(frozen=True)
class Sent:
    """One way's bytes."""

    mb_per_s: float
    cpu_s_per_gb: float


class Node:
    """One end, with one Instance. With the number of a ``block``, other nodes can reach that at its address."""

    def __init__(self, directory: Path, wire: Wire, workload: str, block: int | None = None) -> None:
        directory.mkdir()
        self.directory, self.wire, self.workload = directory, wire, workload
        self.identity = Identity.generate()
        self.identity.save(directory / "peer.key")
        self.key = ReplicaKey(object_id(NAMESPACE, workload), Generation(1), 0)
        own = None if block is None else OwnBlock(USUAL_POD_NETWORK, lambda: block, SUBNET)
        gateway, network = str(gateway_of(SUBNET)), own.network if own else None
        self.supervisor = CarrierSupervisor(directory, address=gateway, listen="", cgroup="", pod_network=network)
        self.networks = networks_in(directory / "networks", subnet=SUBNET, plugins=PLUGINS, tell=self._tell, block=own)
        self.instance = Wire(str(self.networks.home(self.key.text) / "netns"), "")

    def _tell(self, attached: Sequence[Attached]) -> None:
        self.supervisor.tell(
            ServedInstance(
                address=str(one.address),
                namespace=NAMESPACE,
                names=(f"{self.workload}-1-0", self.workload),
                own=True,
                instance=one.instance,
                ports=one.listens,
                udp_ports=one.datagrams,
            )
            for one in attached
        )

    async def attach(self) -> None:
        home = self.networks.home(self.key.text)
        network = Network(home=home, namespace=NAMESPACE, names=("it",), own=True, listens=(PORT,), datagrams=(PORT,))
        await self.networks.prepare(network)


def connect(nodes: Sequence[Node]) -> str:
    """Tell each where the other is; gives back the address of the second's workload on the first."""
    _, server = nodes
    replica = Replica(server.identity.peer_id, server.key.generation, server.key.replica)
    behind = ServiceBackend(name="server", object_id=server.key.object_id, targets=(PORT,), udp_targets=(PORT,), ready=(replica,))
    space = namespace_of(server.key.object_id)
    for node in nodes:
        ticket = encode(issue_ticket(server.identity, CLUSTER, space, node.identity.peer_id, time.time()))
        node.supervisor.learn(
            cluster=CLUSTER,
            members=[one.identity.peer_id for one in nodes],
            spaces=[Space(name=NAMESPACE, id=space, homes=(server.identity.peer_id,), ticket=ticket)],
            services=[Service(namespace=NAMESPACE, name="it", ports=(PORT,), udp_ports=(PORT,), workloads=(behind,))],
            peer_addresses=[ServiceAddress(peer=one.identity.peer_id, hosts=(one.wire.address,), port=DOOR) for one in nodes],
        )
    return nodes[0].supervisor.addresses[f"{NAMESPACE}/it"]


@contextmanager
def processes(nodes: Sequence[Node]) -> Iterator[list[psutil.Process]]:
    """Those that carry."""
    started = []
    for node in nodes:
        arguments = [str(node.directory / STATE), str(node.directory / "peer.key"), str(gateway_of(SUBNET)), f"0.0.0.0:{DOOR}"]
        with node.wire.inside():
            started.append(subprocess.Popen([sys.executable, "-m", "veil.host.services.carrier.process", *arguments]))
    try:
        yield [psutil.Process(one.pid) for one in started]
    finally:
        for one in started:
            one.kill()
            one.wait()


def swallow(at: Wire) -> None:
    """Read what comes, and say then how much it was."""
    with at.inside():
        listener = socket.create_server(("0.0.0.0", PORT))

    def serve(connection: socket.socket) -> None:
        with connection:
            size, room = 0, bytearray(len(CHUNK))
            while got := connection.recv_into(room):
                size += got
            connection.sendall(str(size).encode())

    def accept() -> None:
        while True:
            threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()


def send(come_from: Wire, address: str, mib: int) -> float:
    """Seconds until all of it has arrived."""
    began_s = time.perf_counter()
    with come_from.inside():
        connection = socket.create_connection((address, PORT), READY_S)
    with connection:
        for _ in range(mib):
            connection.sendall(CHUNK)
        connection.shutdown(socket.SHUT_WR)
        said = connection.recv(99)
    if said != str(mib * len(CHUNK)).encode():
        raise ConnectionError(f"{said!r} of {mib} MiB arrived")
    return time.perf_counter() - began_s


def wait_for(come_from: Wire, address: str) -> None:
    """Until the processes listen. Raises OSError when that takes over READY_S."""
    until_s = time.monotonic() + READY_S
    while True:
        try:
            send(come_from, address, 1)
            return
        except OSError:
            if time.monotonic() > until_s:
                raise
            time.sleep(0.1)


def cpu_s(carriers: Sequence[psutil.Process]) -> float:
    return sum(sum(one.cpu_times()[:2]) for one in carriers)


def weigh(come_from: Wire, address: str, mib: int, carriers: Sequence[psutil.Process]) -> Sent:
    before_s, size_mb = cpu_s(carriers), mib * len(CHUNK) / 1e6
    took_s = send(come_from, address, mib)
    return Sent(size_mb / took_s, (cpu_s(carriers) - before_s) / size_mb * 1000)


def return_datagrams(at: Wire) -> None:
    """To whoever sent them."""
    with at.inside():
        listener = socket.socket(type=socket.SOCK_DGRAM)
        listener.bind(("0.0.0.0", PORT))

    def run() -> None:
        while True:
            data, client = listener.recvfrom(1 << 16)
            listener.sendto(data, client)

    threading.Thread(target=run, daemon=True).start()


def there_and_back(come_from: Wire, address: str) -> float:
    """Seconds for one datagram, the median of DATAGRAMS."""
    with come_from.inside():
        asking = socket.socket(type=socket.SOCK_DGRAM)
    asking.settimeout(READY_S)
    times = []
    with asking:
        for _ in range(DATAGRAMS):
            began_s = time.perf_counter()
            asking.sendto(DATAGRAM, (address, PORT))
            asking.recv(len(DATAGRAM))
            times.append(time.perf_counter() - began_s)
    return statistics.median(times)


def measure(nodes: Sequence[Node], address: str, options: argparse.Namespace) -> Costs:
    """Each round has all ways in turn, so that what else runs on the machine meets all of them."""
    client, server = nodes
    by_name, plain, guarded = list[Sent](), list[Sent](), list[Sent]()
    with ExitStack() as stack:
        carriers = stack.enter_context(processes(nodes))
        for end in (server.instance, server.wire):
            swallow(end)
            return_datagrams(end)
        wait_for(client.instance, address)
        if options.beside:
            inside, guards = stack.enter_context(tunnel(client.wire, server.wire))
            wait_for(client.wire, inside[1].address)
        for _ in range(options.rounds):
            by_name.append(weigh(client.instance, address, options.mib, carriers))
            plain.append(weigh(client.wire, server.wire.address, options.mib, ()))
            if options.beside:
                guarded.append(weigh(client.wire, inside[1].address, max(1, options.mib // SLOWER), guards))
        connect_s = statistics.median(send(client.instance, address, 0) for _ in range(CONNECTIONS))
        plain_datagram_s, before_s = there_and_back(client.wire, server.wire.address), cpu_s(carriers)
        datagram_s = there_and_back(client.instance, address)
        datagram_cpu_s = (cpu_s(carriers) - before_s) / DATAGRAMS
    return Costs(
        by_name_mb_per_s=round(statistics.median(one.mb_per_s for one in by_name)),
        by_name_cpu_s_per_gb=round(statistics.median(one.cpu_s_per_gb for one in by_name), 1),
        by_name_connect_ms=round(connect_s * 1000, 1),
        plain_mb_per_s=round(statistics.median(one.mb_per_s for one in plain)),
        wireguard_mb_per_s=round(statistics.median(one.mb_per_s for one in guarded)) if guarded else 0.0,
        wireguard_cpu_s_per_gb=round(statistics.median(one.cpu_s_per_gb for one in guarded), 1) if guarded else 0.0,
        datagram_ms=round(datagram_s * 1000, 2),
        datagram_cpu_ms=round(datagram_cpu_s * 1000, 2),
        plain_datagram_ms=round(plain_datagram_s * 1000, 2),
    )


@asynccontextmanager
async def attached(nodes: Sequence[Node]) -> AsyncIterator[None]:
    """Gives each node's instance its network, and removes the networks afterwards."""
    try:
        for node in nodes:
            with node.wire.inside():
                await node.attach()
        yield
    finally:
        for node in nodes:
            with node.wire.inside():
                await node.networks.clear()


async def run(directory: Path, ends: Sequence[Wire], options: argparse.Namespace) -> Costs:
    nodes = [Node(directory / name, wire, name) for name, wire in zip(("client", "server"), ends, strict=True)]
    async with attached(nodes):
        return measure(nodes, connect(nodes), options)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mib", type=int, default=1024, help="how much is sent in each round")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--beside", choices=["wireguard"], help="what does the same job")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory, wires() as made:
        costs = asyncio.run(run(Path(directory), [made.add(), made.add()], options))
    print(json.dumps(asdict(costs)) if options.json else "\n".join(f"{name}: {value}" for name, value in asdict(costs).items()))


if __name__ == "__main__":
    main()
