"""Nodes that carry connections between their Instances: real links, rules and processes, told by hand what others tell them."""

import asyncio
import socket
import subprocess
import sys
import threading
import time
from contextlib import suppress
from ipaddress import IPv4Network
from pathlib import Path

import dns.message
import dns.query

from bench.mesh.wires import Wire
from tests.integration.agent.company import at
from tests.waiting import ENOUGH_S
from veil.base.identity import Identity
from veil.base.settings.values import USUAL_POD_NETWORK
from veil.base.types import ClusterId, Generation, ReplicaKey, Secret
from veil.host.agent.network.firewall import Attached
from veil.host.agent.network.networks import networks_in
from veil.host.agent.network.own_block import OwnBlock
from veil.host.agent.plan.network_spec import Network
from veil.host.services.pod_addresses import block_at
from veil.host.services.state import STATE, Replica, ServedInstance, Service, ServiceAddress, ServiceBackend, Space
from veil.host.services.supervisor import CarrierSupervisor
from veil.host.services.tickets import issue_ticket
from veil.model.wire.codec import encode
from veil.model.wire.network_policies import NamespacePolicies
from veil.model.wire.objects import object_id

PLUGINS = Path("/usr/lib/cni")
SUBNET, GATEWAY = IPv4Network("10.88.0.0/24"), "10.88.0.1"
CLUSTER = ClusterId(b"c" * 32)
PORT, ECHO, DOOR = 80, 7, 4002
ASKED = 53
"""The service's port for UDP, which leads to ECHO."""

HOME = Identity(Secret(b"h" * 32))
DB = object_id("team-a", "db")
SECRET = b"nobody on the wire reads this"


class Node:
    """Its Instances have the same addresses as those of the others, until it is given the number of a ``block``."""

    def __init__(self, directory: Path, wire: Wire) -> None:
        directory.mkdir()
        self.directory, self.wire = directory, wire
        self.identity = Identity.generate()
        self.identity.save(directory / "peer.key")
        self.supervisor = CarrierSupervisor(directory, address=GATEWAY, listen="", cgroup="", pod_network=USUAL_POD_NETWORK)
        self.block: int | None = None
        own = OwnBlock(USUAL_POD_NETWORK, lambda: self.block, SUBNET)
        self.networks = networks_in(directory / "networks", subnet=SUBNET, plugins=PLUGINS, tell=self._tell, block=own)
        self.processes: list[subprocess.Popen[bytes]] = []

    def _tell(self, attached: list[Attached]) -> None:
        self.supervisor.tell(
            ServedInstance(
                address=str(one.address),
                namespace=one.namespace,
                names=one.names,
                own=one.own,
                instance=one.instance,
                ports=one.listens,
                udp_ports=one.datagrams,
                uplink=one.uplink,
                network=one.network,
                link=one.interface,
            )
            for one in attached
        )

    def start(self) -> None:
        """One more process, which knows no resolver of the machine's."""
        (nobody := self.directory / "resolv.conf").touch()
        with self.wire.inside():
            command = ["unshare", "--mount", "sh", "-c", f'mount --bind {nobody} /etc/resolv.conf && exec "$@"', "sh"]
            command += [sys.executable, "-m", "veil.host.services.carrier.process", str(self.directory / STATE)]
            command += [str(self.directory / "peer.key"), GATEWAY, f"0.0.0.0:{DOOR}"]
            self.processes.append(subprocess.Popen(command))

    async def attach(self, namespace: str, workload: str, replica: int = 0) -> Wire:
        key = ReplicaKey(object_id(namespace, workload), Generation(1), replica)
        home = self.networks.home(key.text)
        names = (f"{workload}-1-{replica}", workload)
        with self.wire.inside():
            network = Network(home=home, namespace=namespace, names=names, listens=(PORT, ECHO), datagrams=(ECHO,))
            await self.networks.prepare(network)
        return at(home / "netns")

    def door(self) -> ServiceAddress:
        return ServiceAddress(peer=self.identity.peer_id, hosts=(self.wire.address,), port=DOOR)

    def learn(
        self,
        nodes: list[Node],
        *,
        homes: Identity = HOME,
        ready: bool = True,
        members: list[Node] | None = None,
        doors: list[ServiceAddress] | None = None,
        policies: NamespacePolicies | None = None,
        is_open: bool = False,
    ) -> None:
        """What the node hears of home nodes and members. Replica n of db is on node n."""
        replicas = [Replica(node.identity.peer_id, 1, number) for number, node in enumerate(nodes)]
        fields = {"targets": (PORT, ECHO), "udp_targets": (ECHO,)}
        behind = ServiceBackend(name="db", object_id=DB, ready=tuple(replicas if ready else ()), **fields)
        db = Service(namespace="team-a", name="db", ports=(PORT, ECHO), udp_ports=(ASKED,), workloads=(behind,), entrance=True)
        read = encode(policies) if policies is not None else b""
        ticket = encode(issue_ticket(homes, CLUSTER, DB[:16], self.identity.peer_id, time.time()))
        blocks = {str(block_at(USUAL_POD_NETWORK, node.block)): node.identity.peer_id for node in nodes if node.block is not None}
        self.supervisor.learn(
            cluster=CLUSTER,
            members=[node.identity.peer_id for node in members or nodes],
            spaces=[
                Space(name="team-a", id=DB[:16], homes=(HOME.peer_id,), ticket=ticket, policies=read, open=is_open, blocks=blocks)
            ],
            services=[db],
            peer_addresses=[node.door() for node in nodes] if doors is None else doors,
            block_numbers=[(node.identity.peer_id, node.block) for node in nodes if node.block is not None],
        )

    async def close(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()
        with self.wire.inside():
            await self.networks.clear()


async def ask(end: Wire, name: str) -> str:
    """The address of ``name`` for whoever is at ``end``, once the process answers."""
    async with asyncio.timeout(ENOUGH_S):
        while True:
            with suppress(dns.exception.DNSException, OSError):
                return await asyncio.to_thread(_ask, end, name)


def _ask(end: Wire, name: str) -> str:
    with end.inside():
        answer = dns.query.udp(dns.message.make_query(name, "A"), GATEWAY, timeout=0.3)
    return str(answer.answer[0][0].address) if answer.answer else ""


class Sniffer:
    """Counts what is on the wires of ``at``, and what of it has SECRET."""

    def __init__(self, at: Wire) -> None:
        self.frames = self.found = 0
        with at.inside():
            self._wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
        self._wire.settimeout(0.2)
        self._going = True
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        while self._going:
            with suppress(TimeoutError):
                frame = self._wire.recv(65535)
                self.frames += 1
                self.found += SECRET in frame

    def stop(self) -> int:
        self._going = False
        self._thread.join()
        self._wire.close()
        return self.frames


def echo(end: Wire) -> None:
    """Everything back, also after the other side has ended."""
    with end.inside():
        listener = socket.create_server(("0.0.0.0", ECHO))

    def run() -> None:
        with listener:
            while True:
                connection, _ = listener.accept()
                with connection, suppress(ConnectionResetError):  # a node that gave it up asks again
                    while data := connection.recv(65536):
                        connection.sendall(data)
                    listener.close()  # before the client sees the end, since the test may then listen here again
                    return

    threading.Thread(target=run, daemon=True).start()


def receive_all(program: socket.socket) -> bytes:
    program.settimeout(20)
    return b"".join(iter(lambda: program.recv(1 << 20), b""))
