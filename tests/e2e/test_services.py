"""Programs find each other by name, on whichever nodes they run."""

import asyncio
import contextlib
import socket
import struct
import threading
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from tests.e2e.cluster.debian_image import build
from tests.e2e.cluster.dev_cluster import PATIENCE, ROOT, Cluster
from tests.e2e.cluster.names import HOME, NAMESPACE
from tests.e2e.cluster.sites import ask
from tests.waiting import eventually
from veil.base.settings.loading import load_settings
from veil.node.runtimes import make_image_store

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(400), pytest.mark.own_node]

READERS = """\
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: reader}
spec:
  selector: {matchLabels: {app: reader}}
  template:
    metadata: {labels: {app: reader}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: main
          image: veil.dev/busybox:1
          command: [/bin/sleep, "100000"]
          ports: [{containerPort: 9}]
          resources: {requests: {cpu: 10m, memory: 8Mi}}
"""

ROUTE = """
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: store}
spec:
  parentRefs: [{name: public}]
  hostnames: [store.example.org]
  rules: [{backendRefs: [{name: front, port: 80}]}]
"""

CLOSED = """\
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: store}
spec: {podSelector: {matchLabels: {app: store}}}
"""

RANKS = """\
apiVersion: v1
kind: Service
metadata: {name: ranks}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {job-name: training}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: training, annotations: {veil.dev/together: "true"}}
spec:
  completions: 3
  parallelism: 3
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/arch, operator: In, values: [amd64, arm64]}]}]
      initContainers:
        - name: wait
          image: python:3.13
          command: [sh, -c, 'until python3 -c "import socket; socket.gethostbyname(\\"training-0.ranks\\")"; do sleep 1; done']
      containers:
        - {name: main, image: "python:3.13", command: ["true"], resources: {requests: {cpu: 100m, memory: 48Mi}}}
"""
"""Every rank waits for the name of rank 0 before it runs, also rank 0 itself."""

ASK_AT = "printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 5 {0} {1} | tail -1"

ASK = (
    f"address=$(nslookup -type=a {{0}}.{NAMESPACE}.veil.internal | grep -A1 Name: | tail -1 | cut -d' ' -f2); "
    "printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 5 $address {1} | tail -1"
)
"""Busybox asks for names, but its other programs do not without a libc."""


@pytest.fixture(scope="module")
def examples(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """With a store and a web site, as the manifests that people begin with, and a reader on each node."""
    if cluster.runtime != "containerd":
        pytest.skip("plain processes have the machine's network")
    directory = tmp_path_factory.mktemp("examples")
    build(directory / "image.tar")
    asyncio.run(load(cluster, directory / "image.tar", "docker.io/library/redis:8", "docker.io/library/python:3.13"))
    (directory / "readers.yaml").write_text(READERS)
    manifests = [ROOT / "manifests" / "service.yaml", ROOT / "manifests" / "visits.yaml", directory / "readers.yaml"]
    files = [word for path in manifests for word in ("-f", str(path))]
    cluster.veil("apply", *files)
    yield cluster
    cluster.veil("delete", *files)
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")
    home = Path(cluster.members[HOME]["directory"])
    eventually(lambda: not (home / "proxy.pid").exists(), what="haproxy ends with its last site")


def test_a_program_is_found_by_name_and_by_address_from_every_node(examples: Cluster, tmp_path: Path) -> None:
    def ready() -> dict[str, str]:
        """The node of each, once all are ready: one store, and a reader on each node."""
        found = {one["metadata"]["name"]: one.get("status", {}) for one in examples.get("instances")}
        of = {name: status["node"] for name, status in found.items() if status.get("ready") and name[:6] in ("store-", "reader")}
        return of if len(of) == 4 else {}

    readers = [name for name in eventually(ready, timeout_s=120, what="a store and three readers") if name.startswith("reader")]

    def said(name: str, port: int, script: str = ASK) -> set[str]:
        return {examples.veil("exec", one, "--", "/bin/sh", "-c", script.format(name, port)).stdout.strip() for one in readers}

    eventually(lambda: said("store", 8080) == {"stored"}, what="every reader reaches the store")
    eventually(lambda: said("front", 80) == {"stored"}, what="every reader reaches it by its Service")
    (address,) = [one["status"]["podIP"] for one in examples.get("pods") if one["metadata"]["name"].startswith("store-")]
    eventually(lambda: said(address, 8080, ASK_AT) == {"stored"}, what="every reader reaches it by its address")
    (tmp_path / "policy.yaml").write_text(CLOSED)
    policy = ["-f", str(tmp_path / "policy.yaml")]
    examples.veil("apply", *policy)
    eventually(lambda: said("store", 8080) == {""}, what="nobody reaches the store")
    examples.veil("delete", *policy)


def test_rank_0_is_found_by_name_before_any_rank_runs(examples: Cluster, tmp_path: Path) -> None:
    (tmp_path / "ranks.yaml").write_text(RANKS)
    examples.veil("apply", "-f", str(tmp_path / "ranks.yaml"))
    examples.veil("wait", "job/training", "--for=condition=Complete", "--timeout", PATIENCE)
    examples.veil("delete", "-f", str(tmp_path / "ranks.yaml"))


def test_a_web_page_and_its_database_meet_on_nodes_of_different_organisations(examples: Cluster) -> None:
    """Clients reach it by its host name, and nobody between the nodes reads along."""
    for what, condition in (("ingress/visits", "Ready"), ("workload/page", "Available"), ("workload/counter", "Available")):
        examples.veil("wait", what, f"--for=condition={condition}", "--timeout", PATIENCE)
    nodes = [Path(node["directory"]) for node in examples.members.values()]
    with Overheard({int((node / "services.port").read_text()) for node in nodes}) as overheard:
        pages = [ask(nodes[0], "visits.example.org") for _ in range(12)]
    assert pages[-1].startswith("Visit 12, "), pages
    where = {one["spec"]["workload"]: one["status"]["node"] for one in examples.get("instances")}
    assert {page.split()[-1] for page in pages} - {where["counter"]}, "one page at least is on another node than its database"
    assert overheard.frames > 12, "this proves nothing"
    assert not [word for word in (b"Visit ", b"served by", b"INCR\r\n") if word in overheard.data]


def test_an_http_route_leads_to_its_service(examples: Cluster, tmp_path: Path) -> None:
    def page() -> str:
        with suppress(OSError):
            return ask(Path(examples.members[HOME]["directory"]), "store.example.org")
        return ""

    (file := tmp_path / "route.yaml").write_text(ROUTE)
    examples.veil("apply", "-f", str(file))
    assert eventually(page, timeout_s=90, what="the route's page") == "stored"
    examples.veil("delete", "-f", str(file))


async def load(cluster: Cluster, archive: Path, *names: str) -> None:
    """Into every node's containerd: nothing is pulled then."""

    async def one(node: Path) -> None:
        runtime = make_image_store(load_settings(node))
        await runtime.start_driver()
        for name in names:
            await runtime.import_image(name, archive)
        await runtime.close()

    await asyncio.gather(*(one(Path(node["directory"])) for node in cluster.members.values()))


class Overheard:
    """What goes over this machine's loopback from or to some TCP ports."""

    def __init__(self, ports: set[int]) -> None:
        self.frames, self.data = 0, b""
        self._ports = ports
        self._wire = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(0x0800))
        self._wire.bind(("lo", 0))
        self._wire.settimeout(0.2)
        self._over = threading.Event()
        self._thread = threading.Thread(target=self._listen)

    def __enter__(self) -> Overheard:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._over.set()
        self._thread.join()
        self._wire.close()

    def _listen(self) -> None:
        while not self._over.is_set():
            with contextlib.suppress(TimeoutError):
                packet = self._wire.recv(1 << 17)
                tcp = packet[4 * (packet[0] & 15) :]
                if packet[9] == socket.IPPROTO_TCP and {*struct.unpack_from("!HH", tcp)} & self._ports:
                    self.frames += 1
                    self.data += tcp
