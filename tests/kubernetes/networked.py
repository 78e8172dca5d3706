"""A node's network part with its gateway in a real pod, and a plain node's carrier beside the cluster."""

import asyncio
import contextlib
import json
import socket
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path

import yaml

from tests.kubernetes.given import GivenNamespace, eventually
from veil.base.identity import Identity
from veil.base.settings.groups import KubernetesSettings
from veil.base.settings.values import Destination
from veil.base.types import ClusterId, Generation, Obj, PeerId, ReplicaKey, Secret, SystemClock
from veil.features.kubernetes_member.kinds import PODS
from veil.features.kubernetes_member.marks import ROLE, PodRole, instance_labels
from veil.features.kubernetes_member.namespace import KubernetesNamespace
from veil.features.kubernetes_member.network.networks import PodNetworks
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.services.gateway_supervisor import GatewaySupervisor
from veil.host.services.state import STATE, Replica, Service, ServiceAddress, ServiceBackend, Space
from veil.host.services.supervisor import CarrierSupervisor
from veil.host.services.tickets import issue_ticket
from veil.model.wire.codec import encode
from veil.model.wire.objects import Resources, object_id

POLICIES = Path(__file__).parents[2] / "packaging/helm/veil-member/templates/policies.yaml"
CLUSTER, HOME = ClusterId(b"c" * 32), Identity(Secret(b"h" * 32))
PORT, PEERS_PORT = 8080, 4002

SERVER = f"""
import select, socket, sys
stream, datagrams = socket.create_server(("", {PORT})), socket.socket(type=socket.SOCK_DGRAM)
datagrams.bind(("", {PORT}))
while True:
    for one in select.select([stream, datagrams], [], [])[0]:
        if one is stream:
            with stream.accept()[0] as connection:
                connection.sendall(sys.argv[1].encode())
        else:
            datagrams.sendto(sys.argv[1].encode(), datagrams.recvfrom(99)[1])
"""
"""Answers with its argument, by TCP and UDP."""

CLIENT = """
import json, socket, sys
def ask(kind, host, port):
    try:
        address = socket.gethostbyname(host)
    except OSError:
        return "no name"
    try:
        with socket.socket(type=socket.SOCK_DGRAM if kind == "udp" else socket.SOCK_STREAM) as one:
            one.settimeout(15)
            one.connect((address, int(port)))
            if kind == "udp":
                one.send(b"?")
            return "open" if kind == "syn" else one.recv(99).decode() or "nothing"
    except OSError:
        return "nothing"
print(json.dumps([ask(*place.split(":")) for place in sys.argv[1:]]))
"""
"""Prints what answers at each ``tcp:HOST:PORT`` or ``udp:HOST:PORT``; ``syn:HOST:PORT`` only connects."""


def wanted(namespace: str, workload: str, replica: int = 0, *, own: bool = False, ports: bool = True) -> DesiredInstance:
    listed = [{"containerPort": PORT, "protocol": protocol} for protocol in ("TCP", "UDP") if ports]
    return DesiredInstance(
        key=ReplicaKey(object_id(namespace, workload), Generation(1), replica),
        namespace=namespace,
        workload=workload,
        spec={"containers": [{"name": "main", "ports": listed}]},
        resources=Resources(containers={}),
        own=own,
    )


def service(namespace: str, name: str, *runners: Identity, port: int = 80) -> Service:
    """Replica n runs on the nth node. With ``port`` 0 the service lists none."""
    ready = tuple(Replica(one.peer_id, 1, number) for number, one in enumerate(runners))
    ports, targets = ((port,), (PORT,)) if port else ((), ())
    behind = ServiceBackend(name=name, object_id=object_id(namespace, name), targets=targets, udp_targets=targets, ready=ready)
    return Service(namespace=namespace, name=name, ports=ports, udp_ports=ports, workloads=(behind,))


class ToldNode:
    """A node whose carrier is told by hand what home nodes would say."""

    def __init__(self, directory: Path, supervisor: CarrierSupervisor) -> None:
        directory.mkdir()
        self.directory, self.supervisor, self.identity = directory, supervisor, Identity.generate()
        self.identity.save(directory / "peer.key")

    def learn(
        self, services: Sequence[Service], peers: Sequence[ServiceAddress] = (), policies: Mapping[str, bytes] | None = None
    ) -> None:
        ids = {one.namespace: object_id(one.namespace, "")[:16] for one in services}
        tickets = {name: encode(issue_ticket(HOME, CLUSTER, of, self.identity.peer_id, time.time())) for name, of in ids.items()}
        self.supervisor.learn(
            cluster=CLUSTER,
            members=[PeerId(one.peer) for one in peers],
            spaces=[
                Space(name=name, id=of, homes=(HOME.peer_id,), ticket=tickets[name], policies=(policies or {}).get(name, b""))
                for name, of in ids.items()
            ],
            services=services,
            peer_addresses=peers,
        )


class NetworkedMember(ToldNode):
    """Runs Instances as bare pods, as far as their network goes."""

    def __init__(self, given: GivenNamespace, namespace: KubernetesNamespace, image: str, allowed: Sequence[Destination]) -> None:
        directory = given.cluster.directory / given.config.namespace
        self.gateway = GatewaySupervisor(directory, SystemClock())
        super().__init__(directory, self.gateway)
        self.given, self.namespace, self.image = given, namespace, image
        settings = KubernetesSettings(image=image)
        self.networks = PodNetworks(namespace, self.gateway, SystemClock(), settings=settings, allowed=allowed)

    async def start_gateway(self) -> str:
        """Returns the address of the node's pod, which is never ready. Its container ``node`` answers at PORT."""
        gateway = {
            "name": "gateway",
            "image": self.image,
            "args": ["python", "-m", "veil.services.carrier.gateway", "/node"],
            "securityContext": {"runAsUser": 0, "capabilities": {"drop": ["ALL"]}},  # the files are this process's
            "volumeMounts": [{"name": "node", "mountPath": "/node"}],
        }
        node = self._server("node") | {"readinessProbe": {"tcpSocket": {"port": 1}}}
        volumes = [{"name": "node", "hostPath": {"path": str(self.directory)}}]
        self._admit("privileged")
        await self._create("node", {ROLE: PodRole.NODE.value}, {"containers": [node, gateway], "volumes": volumes})
        self._admit("baseline")
        return await self.running("node")

    async def create(self, desired: DesiredInstance, machine: int = 0, *, says: str = "", first: Sequence[str] = ()) -> None:
        """The pod answers with ``says``, or else its workload's name. It runs CLIENT with ``first`` before."""
        asking = [{"name": "first", "image": self.image, "args": ["python", "-c", CLIENT, *first]}] if first else []
        spec = {
            "containers": [self._server(says or desired.workload)],
            "initContainers": asking,
            "nodeName": self.given.cluster.nodes[machine].name,
        }
        await self._create(desired.key.text, instance_labels(desired.key), (await self.networks.prepare(desired)).applied(spec))

    async def start(self, desired: DesiredInstance, machine: int = 0, *, says: str = "", first: Sequence[str] = ()) -> str:
        """Returns the pod's address once it runs."""
        await self.create(desired, machine, says=says, first=first)
        address = await eventually("an address", partial(self._status, desired.key.text, "podIP"))
        await self.networks.set_address(desired.key, address)
        return await self.running(desired.key.text)

    async def running(self, name: str) -> str:
        async def runs() -> bool:
            return bool(await self._status(name, "phase") == "Running")

        await eventually(f"the pod {name}", runs)
        return str(await self._status(name, "podIP"))

    async def delete(self, name: str) -> None:
        async def is_gone() -> bool:
            return await self.namespace.find(PODS, name) is None

        await self.namespace.delete(PODS, name, grace_s=1)
        await eventually(f"the end of {name}", is_gone)

    async def ask(self, desired: DesiredInstance, *places: str) -> list[str]:
        command = ["exec", desired.key.text, "--container=main", "--", "python", "-c", CLIENT, *places]
        return list(json.loads(await asyncio.to_thread(self.given.kubectl, *command)))

    async def hears(self, desired: DesiredInstance, expected: Mapping[str, str]) -> None:
        """Waits until each place answers as expected."""
        heard: dict[str, str] = {}

        async def is_so() -> bool:
            heard.update(zip(expected, await self.ask(desired, *expected), strict=True))
            return heard == expected

        with contextlib.suppress(AssertionError):
            await eventually("the answers", is_so)
        assert heard == expected

    async def _status(self, name: str, field: str) -> object:
        return (await self.namespace.find(PODS, name) or {}).get("status", {}).get(field)

    def _server(self, says: str) -> Obj:
        return {"name": "main", "image": self.image, "args": ["python", "-c", SERVER, says]}

    def _admit(self, level: str) -> None:
        label = f"pod-security.kubernetes.io/enforce={level}"
        self.given.kubectl("label", "--overwrite", "namespace", self.given.config.namespace, label)

    async def _create(self, name: str, labels: Obj, spec: Obj) -> None:
        quiet = {"automountServiceAccountToken": False, "terminationGracePeriodSeconds": 1}
        await self.namespace.create(PODS, {"metadata": {"name": name, "labels": labels}, "spec": quiet | spec})


def apply_the_charts_policies(given: GivenNamespace) -> None:
    given.apply(*yaml.safe_load_all(POLICIES.read_text()))


@contextlib.asynccontextmanager
async def following(networks: PodNetworks) -> AsyncIterator[None]:
    await networks.remove_others([])
    task = asyncio.create_task(networks.run())
    try:
        yield
    finally:
        task.cancel()
        await asyncio.wait([task])


@contextlib.contextmanager
def program(*arguments: str) -> Iterator[None]:
    """Runs Python on the wire that this thread is on."""
    with subprocess.Popen([sys.executable, *arguments]) as process:
        try:
            yield
        finally:
            process.kill()


@contextlib.contextmanager
def plain_node(directory: Path) -> Iterator[ToldNode]:
    """Yields a machine's carrier, which accepts other nodes at PEERS_PORT."""
    node = ToldNode(directory, CarrierSupervisor(directory, address="", listen="", cgroup=""))
    node.supervisor.tell([])
    files = [str(directory / STATE), str(directory / "peer.key")]
    with program("-m", "veil.host.services.carrier.process", *files, "127.0.0.1", f"0.0.0.0:{PEERS_PORT}"):
        yield node


def answer_at(host: str, port: int) -> str:
    with contextlib.suppress(OSError), socket.create_connection((host, port), timeout=15) as connection:
        return connection.recv(99).decode()
    return ""
