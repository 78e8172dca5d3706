"""Starts the machines of both clusters, and breaks and mends them. Needs root.

Kubernetes has one real node, behind a router: it reaches Veil's machines, and they do not reach it. Each machine of Veil is an
organisation. The home node belongs to the owner of that Kubernetes, and is the whole committee, so placement outlives any host.
"""

import asyncio
import json
import signal
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

from bench.kubernetes import daemons
from bench.kubernetes.cluster import Kubernetes, kubernetes
from bench.kubernetes.enforcement import enforce
from bench.kubernetes.image import CHECKOUT, LAYOUT, load_code, load_veil
from bench.kubernetes.router import behind
from bench.mesh.wires import Wire, wires
from tests.storms.chain import Chain
from tests.storms.cluster import Cluster, found, machines
from tests.storms.machine import VEIL, Machine
from veil.base.settings.loading import read_env_file
from veil.client.blocking import BlockingClient, unix_config
from veil.client.kinds import CORE_NAMESPACES
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.errors import NodeUnavailable
from veil.model.wire.policy import NEW_CLUSTER

HOME = "home"
HOSTS = ("partner", "second")
REAL_NODE = "node-1"
VEIL_NAMESPACE = "cluster"
DNS = str(daemons.SERVICES[10])
API_PORT = 7443
CHAIN_ID = 77_001
"""No developer's chain: on those, nodes publish their loopback addresses."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PairFacts:
    """Where both clusters are."""

    kubernetes: Path
    """Has ``admin.conf``, ``ca.crt`` and each machine's logs."""
    server: str
    token: str
    """Of an administrator of Kubernetes."""
    veil: Path
    """Has a folder for each machine, and the virtual node's ``kubeconfig``."""
    chain_url: str
    accounts: dict[str, str]
    wires: dict[str, Wire]
    """Of Veil's machines, the real node and the router."""


class PairMachines:
    """Owns the processes. Its methods take and return plain values, so another process can call them."""

    def __init__(self, cluster: Kubernetes, veil: Cluster, facts: PairFacts) -> None:
        self._kubernetes = cluster
        self._machines = {machine.name: machine for machine in veil.machines}
        self._facts = facts
        self._image = ""

    def facts(self) -> PairFacts:
        return self._facts

    def image(self) -> str:
        """Returns the name of the image that :meth:`load_code` made last."""
        return self._image

    def load_code(self, checkout: Path) -> None:
        """Gives the real node an image of Veil with that checkout's code."""
        load_veil(self._kubernetes, CHECKOUT / LAYOUT)
        self._image = load_code(self._kubernetes, CHECKOUT / LAYOUT, checkout)

    def load(self, name: str, archive: Path, *at: str) -> None:
        """Gives an image to the machines ``at``, which are Veil's or REAL_NODE."""
        for machine in at:
            if machine == REAL_NODE:
                self._kubernetes.load(name, archive)
            else:
                asyncio.run(self._machines[machine].import_image(name, archive))

    def enforce_policies(self) -> None:
        """NetworkPolicies hold from now on."""
        enforce(self._kubernetes)

    def stop_api_server(self) -> None:
        self._kubernetes.control.kill("kube-apiserver")

    def start_api_server(self) -> None:
        """Returns when it is ready."""
        self._kubernetes.control.start_again("kube-apiserver")
        self._kubernetes.wait("the API server", lambda: self._kubernetes.kubectl("get", "--raw=/readyz", "--request-timeout=2s"))

    def cut_cable(self, name: str) -> None:
        """The machine runs on, and reaches no other."""
        others = [wire.address for other, wire in self._facts.wires.items() if other != name]
        self._machines[name].cable.cut(*others, str(urlsplit(self._facts.chain_url).hostname))

    def mend_cable(self, name: str) -> None:
        self._machines[name].cable.mend()

    def cut_power(self, name: str) -> None:
        """The machine's node and containers are gone at once."""
        self._machines[name].cut_power()

    def stop_node(self, name: str) -> None:
        """Its containers run on."""
        if (node := self._machines[name].process("node")) is not None:
            node.send(signal.SIGTERM)
            asyncio.run(node.wait_gone())

    def start(self, *names: str, checkout: Path | None = None) -> None:
        """Starts what does not run on these machines, and waits for their APIs. A node keeps the code of ``checkout``."""
        for machine in (self._machines[name] for name in names):
            if checkout is not None:
                service = [*VEIL, "node", "run", "--dir", str(machine.node_directory)]
                machine.service = ["env", f"--chdir={checkout}", f"PYTHONPATH={checkout}", *service]
            asyncio.run(machine.start_containerd())
            if machine.process("node") is None:
                machine.start_node()
        for name in names:
            asyncio.run(self._machines[name].until_up())


@contextmanager
def started(hosts: int = 1) -> Iterator[PairMachines]:
    """Yields both clusters without the chart, and removes them afterwards. This thread is on Veil's network meanwhile."""
    with ExitStack() as stack:
        outside = stack.enter_context(wires())
        veil = stack.enter_context(machines([HOME, *HOSTS[:hosts]], lambda: nullcontext(outside)))
        router = outside.add()
        cluster = stack.enter_context(kubernetes(stack.enter_context(behind(router)), nodes=1))
        _add_dns_service(cluster)
        facts = PairFacts(
            kubernetes=cluster.directory,
            server=f"https://{cluster.control.wire.address}:6443",
            token=_administrator_token(cluster),
            veil=veil.directory,
            chain_url=veil.chain.url,
            accounts=_found(veil),
            wires={REAL_NODE: cluster.nodes[0].wire, "router": router} | {one.name: one.cable.wire for one in veil.machines},
        )
        (veil.directory / "kubeconfig").write_text(_open_namespace(veil.machines[0]))
        made = PairMachines(cluster, veil, facts)
        made.load_code(CHECKOUT)
        yield made


def _found(veil: Cluster) -> dict[str, str]:
    home = veil.machines[0]

    def settings(machine: Machine) -> dict[str, str]:
        usual = {"VEIL_CAPACITY_SHARE": "1", "VEIL_POD_NETWORK": "10.48.0.0/12"}
        if machine is home:
            address = home.cable.wire.address
            return usual | {"VEIL_API_LISTEN": f"{address}:{API_PORT}", "VEIL_API_NAMES": address}
        owner = LocalSigner.load(home.node_directory / "operator.key").address
        return usual | {"VEIL_NODE_LABELS": f"veil.dev/ask-freely.{owner}=yes"}

    assert isinstance(veil.chain, Chain)
    veil.chain.options = ["--chain-id", str(CHAIN_ID)]
    return dict(asyncio.run(found(veil, preset="dev", policy=NEW_CLUSTER, committee=1, settings=settings)))


def _open_namespace(home: Machine) -> str:
    """Makes the namespace in which the hosts have no rights, and returns a kubeconfig for it."""
    spec = {"homePeers": [read_env_file(home.node_directory / "node.env")["VEIL_NODE_PEERID"]]}
    with BlockingClient(unix_config(home.node_directory / "api.sock")) as api:
        api.create(CORE_NAMESPACES, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": VEIL_NAMESPACE}, "spec": spec})
    answer = asyncio.run(home.veil("token", "create", "virtual-node", "--role=edit", "-n", VEIL_NAMESPACE, "-o", "kubeconfig"))
    if answer.code:
        raise NodeUnavailable(f"the home node gave no token: {answer}")
    return answer.out


def _administrator_token(cluster: Kubernetes) -> str:
    cluster.kubectl("create", "serviceaccount", "bench")
    cluster.kubectl("create", "clusterrolebinding", "bench", "--clusterrole=cluster-admin", "--serviceaccount=default:bench")
    return cluster.kubectl("create", "token", "bench", "--duration=240h").strip()


def _add_dns_service(cluster: Kubernetes) -> None:
    """The DNS server gets the Service that installed clusters have."""
    ports = [{"name": protocol.lower(), "protocol": protocol, "port": 53} for protocol in ("UDP", "TCP")]
    named = {"apiVersion": "v1", "metadata": {"name": "kube-dns", "namespace": "kube-system"}}
    items = [
        {**named, "kind": "Service", "spec": {"clusterIP": DNS, "ports": ports}},
        {**named, "kind": "Endpoints", "subsets": [{"addresses": [{"ip": cluster.control.wire.address}], "ports": ports}]},
    ]
    (file := cluster.directory / "dns.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    cluster.kubectl("create", f"--filename={file}")
