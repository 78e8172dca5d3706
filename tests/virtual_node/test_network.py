"""Pods on another organisation's machine are in the cluster's network. The tests use sockets in each Pod's network namespace."""

import base64
import hashlib
import http.client
import json
import os
import socket
import ssl
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, suppress
from pathlib import Path

import psutil
import pytest

from bench.mesh.wires import Wire
from bench.virtual_node.clusters import STAY, ClusterPair, a_pod
from tests.kubernetes.stories.waiting import until
from veil.base.outbound.trust import trusting
from veil.base.types import Obj
from veil.client.kinds import CORE_SECRETS, CORE_SERVICES, PODS, WORKLOADS
from veil.features.virtual_node.kinds import remote_name
from veil.features.virtual_node.network.api_proxy import ACCOUNT
from veil.features.virtual_node.network.link import DUMMY_TOKEN, RULES, SERVER_NAME
from veil.features.virtual_node.network.objects import stand_in_name
from veil.features.virtual_node.network.policies import STAND_IN

WAIT_S = 60.0
REFUSAL_S = 5.0
"""A policy may drop packets silently."""

PUBLIC = "192.0.2.77"
"""The test gives the real node this address. Only traffic that comes out of a stand-in gets there."""


class Place:
    """A running Pod."""

    def __init__(self, pod: Obj, stack: ExitStack) -> None:
        self.pod, self.name, self.address = pod, pod["metadata"]["name"], pod["status"]["podIP"]
        command = pod["spec"]["containers"][0]["command"]
        pid = next(one.pid for one in psutil.process_iter(["cmdline"]) if one.info["cmdline"] == command)
        self.wire, self.account = Wire(f"/proc/{pid}/ns/net", self.address), Path(f"/proc/{pid}/root{ACCOUNT}")
        self._stack = stack

    def socket(self, kind: int = socket.SOCK_STREAM) -> socket.socket:
        with self.wire.inside():
            made = self._stack.enter_context(socket.socket(type=kind))
        made.settimeout(WAIT_S)
        return made

    def listen(self, port: int = 0, address: str = "0.0.0.0") -> int:
        """Answers each connection, after its end, with the digest of what came and the client's address."""
        listener = self.socket()
        listener.settimeout(None)
        listener.bind((address, port))
        listener.listen()
        self._stack.callback(listener.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=_answer, args=(listener,), daemon=True).start()
        return listener.getsockname()[1]

    def ask(self, address: str, port: int, data: bytes = b"hello", wait_s: float = REFUSAL_S) -> str:
        """Returns the address under which a listener has seen this Pod; empty if none answers."""
        with self.socket() as connection, suppress(OSError):
            connection.settimeout(wait_s)
            connection.connect((address, port))
            connection.sendall(data)
            connection.shutdown(socket.SHUT_WR)
            if said := connection.recv(200).decode():
                assert said.split()[0] == hashlib.sha256(data).hexdigest()
                return said.split()[1]
        return ""

    def reaches(self, address: str, port: int) -> str:
        return until(f"{self.name} reaches {address}:{port}", lambda: self.ask(address, port))

    def api(self, address: str, method: str, path: str, body: Obj | None = None) -> http.client.HTTPResponse:
        context = trusting(cafile=self.account / "ca.crt")
        connection = self._stack.enter_context(closing(http.client.HTTPSConnection(address, context=context, timeout=WAIT_S)))
        headers = {"Authorization": f"Bearer {(self.account / 'token').read_text()}", "Content-Type": "application/json"}
        with self.wire.inside():
            connection.request(method, path, None if body is None else json.dumps(body), headers)
        return self._stack.enter_context(connection.getresponse())


def _answer(listener: socket.socket) -> None:
    with suppress(OSError):
        while True:
            connection, (client, _) = listener.accept()
            connection.settimeout(WAIT_S)
            with connection, suppress(OSError), connection.makefile("rb") as file:
                connection.sendall(f"{hashlib.file_digest(file, 'sha256').hexdigest()} {client}".encode())


Start = Callable[..., list[Place]]


@pytest.fixture
def start(clusters: ClusterPair, namespace: str) -> Iterator[Start]:
    """Starts Pods. Those whose names begin with `far` run in Veil."""

    def started(*names: str, at: str = namespace) -> list[Place]:
        pods = [a_pod(name, f"{STAY} # {at}/{name}", on_veil=name.startswith("far")) for name in names]
        for pod in pods:
            pod["spec"]["containers"][0]["ports"] = [{"name": "web", "containerPort": 80}]
            pod["metadata"]["labels"]["unnamed"] = "by-policies"
        clusters.apply(at, *pods)
        return [Place(clusters.wait_pod(at, name), stack) for name in names]

    with ExitStack() as stack:
        yield started


def service(clusters: ClusterPair, namespace: str, app: str) -> str:
    ports = [{"name": one.lower(), "protocol": one, "port": 8080, "targetPort": 80} for one in ("TCP", "UDP")]
    spec = {"selector": {"app": app}, "ports": ports}
    clusters.apply(namespace, {"apiVersion": "v1", "kind": "Service", "metadata": {"name": app}, "spec": spec})
    return clusters.find(CORE_SERVICES, app, namespace)["spec"]["clusterIP"]


def policy(name: str, **spec: object) -> Obj:
    return {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": name}, "spec": spec}


def app(name: str) -> Obj:
    return {"podSelector": {"matchLabels": {"app": name}}}


def test_pods_and_services_reach_each_other(clusters: ClusterPair, namespace: str, start: Start) -> None:
    near, far, second = start("near", "far", "far-2")
    assert clusters.host_of(far.pod) == "partner"
    services = {one: service(clusters, namespace, one.name) for one in (near, far)}
    private = far.listen(address="127.0.0.1")
    for client, server in ((near, far), (far, near)):
        (heard := server.socket(socket.SOCK_DGRAM)).bind(("0.0.0.0", 80))
        client.reaches(server.address, server.listen(80))
        client.reaches(services[server], 8080)
        asking = client.socket(socket.SOCK_DGRAM)
        for target in ((server.address, 80), (services[server], 8080)):
            asking.sendto(b"ping", target)
            data, sender = heard.recvfrom(99)
            heard.sendto(data.upper(), sender)
            assert asking.recvfrom(99) == (b"PING", target)
        data, began_s = os.urandom(64 << 20), time.monotonic()
        assert client.ask(server.address, 80, data, 4 * WAIT_S)
        print(f"{client.name} to {server.name}: {len(data) / 1e6 / (time.monotonic() - began_s):.0f} MB/s")
    assert far.reaches(near.address, 80) == far.address
    second.reaches(far.address, far.listen())
    assert not near.ask(far.address, private)

    script = f"hostname -i; nslookup -type=a near.{namespace}.svc.cluster.local"
    said = clusters.kubectl("exec", f"--namespace={namespace}", "far", "--", "sh", "-c", script).split()
    assert said[0] == far.address
    assert services[near] in said

    clusters.kubectl("delete", "pod", f"--namespace={namespace}", "far-2")
    assert clusters.find(PODS, stand_in_name(second.pod), namespace) is None


@pytest.mark.parametrize("is_task", [True, False], ids=["task", "placed"])
def test_a_program_connects_as_its_first_act(clusters: ClusterPair, namespace: str, start: Start, is_task: bool) -> None:
    [near] = start("near")
    (listener := near.socket()).bind(("0.0.0.0", 80))
    listener.listen()
    listener.settimeout(4 * WAIT_S)
    pod = a_pod("far", f"hostname -i | nc {near.address} 80; {STAY}", restartPolicy="Never")
    pod["spec"]["containers"][0]["resources"] = {"limits": {"memory": "32Mi" if is_task else "1025Mi"}}  # a slot has 1Gi
    clusters.apply(namespace, pod)
    connection, (client, _) = listener.accept()
    with connection:
        assert connection.recv(99).decode().strip() == client == clusters.wait_pod(namespace, "far")["status"]["podIP"]
    name = remote_name(clusters.find(PODS, "far", namespace)["metadata"]["uid"])
    [workload] = [one for one in clusters.in_veil(WORKLOADS) if one["metadata"]["name"] == name]
    assert ("taskPool" in workload["status"]) == is_task


def test_other_namespaces_and_nodes_are_closed(clusters: ClusterPair, start: Start) -> None:
    near, far = start("near", "far")
    with clusters.namespace() as other, clusters.inside(), socket.create_server(("0.0.0.0", 0)) as of_node:
        [stranger] = start("stranger", at=other)
        stranger.reaches(far.address, far.listen())
        threading.Thread(target=_answer, args=(of_node,), daemon=True).start()
        node = near.address.rpartition(".")[0] + ".1", of_node.getsockname()[1]
        for target in ((stranger.address, stranger.listen(80)), (service(clusters, other, "stranger"), 8080), node):
            near.reaches(*target)
            assert not far.ask(*target)
        of_node.shutdown(socket.SHUT_RDWR)


def test_a_link_needs_the_secret_of_its_pod(clusters: ClusterPair, namespace: str, start: Start) -> None:
    far, other = start("far", "far-2")
    stand_in = clusters.find(PODS, stand_in_name(far.pod), namespace)
    given = {one["name"]: one.get("value") for one in stand_in["spec"]["containers"][0]["env"]}
    context = ssl.create_default_context(cadata=given["LINK_AUTHORITY"])

    def answer_to_secret(of: Place) -> bytes:
        secret = base64.b64decode(clusters.find(CORE_SECRETS, stand_in_name(of.pod), namespace)["data"]["link"]).decode()
        with clusters.inside():
            plain = socket.create_connection((given["LINK_HOST"], given["LINK_PORT"]), WAIT_S)
        with context.wrap_socket(plain, server_hostname=SERVER_NAME) as link, suppress(ConnectionError, ssl.SSLEOFError):
            link.sendall(
                json.dumps({"pod": given["POD_UID"], "secret": secret, "uid": "", "address": far.address}).encode() + b"\n"
            )
            return link.recv(1)
        return b""

    assert answer_to_secret(other) == b""
    until("the right secret gets rules", lambda: answer_to_secret(far) == RULES)
    other.reaches(far.address, far.listen())

    restricted = "pod-security.kubernetes.io/enforce=restricted"
    clusters.kubectl("label", "namespace", namespace, restricted)
    copy = json.dumps(stand_in | {"metadata": {"name": "copy", "namespace": namespace}})
    assert "created" in clusters.kubectl("create", "--dry-run=server", "--filename=-", stdin=copy)


def test_network_policies_hold(clusters: ClusterPair, namespace: str, start: Start) -> None:
    clusters.machines.enforce_policies()
    friend, other, far = start("friend", "other", "far")
    for one in (friend, other, far):
        one.listen(80)
    other.reaches(far.address, 80)
    far.reaches(other.address, 80)

    clusters.apply(namespace, policy("in", **app("far"), ingress=[{"from": [app("friend")], "ports": [{"port": "web"}]}]))
    until("the other Pod is kept out", lambda: not other.ask(far.address, 80))
    friend.reaches(service(clusters, namespace, "far"), 8080)
    assert clusters.find(PODS, stand_in_name(far.pod), namespace)["metadata"]["labels"].keys() == {"app", STAND_IN}
    clusters.kubectl("label", "pod", f"--namespace={namespace}", "far", "app-")
    other.reaches(far.address, 80)

    allowed = [{"to": [app("friend"), {"ipBlock": {"cidr": f"{PUBLIC}/32"}}]}]
    with ExitStack() as stack:
        clusters.run("ip", "address", "add", PUBLIC, "dev", "lo")
        stack.callback(clusters.run, "ip", "address", "delete", f"{PUBLIC}/32", "dev", "lo")
        with clusters.inside():
            site = stack.enter_context(socket.create_server((PUBLIC, 0)))
        stack.callback(site.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=_answer, args=(site,), daemon=True).start()
        assert not far.ask(*site.getsockname())
        clusters.apply(namespace, policy("out", podSelector={}, policyTypes=["Egress"], egress=allowed))
        for one in (far, *start("far-later")):
            until(f"{one.name} is kept in", lambda one=one: not one.ask(other.address, 80))
            one.reaches(friend.address, 80)
            assert one.reaches(*site.getsockname()) == one.address
    clusters.kubectl("delete", "networkpolicy", f"--namespace={namespace}", "out")
    far.reaches(other.address, 80)


def test_the_api_answers_and_its_token_stays(clusters: ClusterPair, namespace: str, start: Start) -> None:
    clusters.kubectl(
        "create", "rolebinding", "all", f"-n={namespace}", "--clusterrole=admin", f"--serviceaccount={namespace}:default"
    )
    _, far = start("near", "far")
    api, own = clusters.find(CORE_SERVICES, "kubernetes", "default")["spec"]["clusterIP"], f"/api/v1/namespaces/{namespace}"
    assert (far.account / "token").read_text() == DUMMY_TOKEN
    assert "eyJhbGci" not in json.dumps(clusters.in_veil()), "the start of every JWT"

    watch = far.api(api, "GET", f"{own}/configmaps?watch=1&resourceVersion=0&fieldSelector=metadata.name=note")
    assert far.api(api, "POST", f"{own}/configmaps", {"metadata": {"name": "note"}, "data": {"a": "b" * 500_000}}).status == 201
    assert json.loads(watch.readline())["object"]["data"] == {"a": "b" * 500_000}
    assert far.api(api, "GET", "/api/v1/nodes").status == 403
    assert b"would give a token" in far.api(api, "POST", f"{own}/serviceaccounts/default/token", {"spec": {}}).read()

    as_pod = ["nsenter", f"--net={far.wire.namespace}", "kubectl", "--kubeconfig=/dev/null", f"--server=https://{api}"]
    as_pod += [f"--certificate-authority={far.account / 'ca.crt'}", f"--token={DUMMY_TOKEN}", f"--namespace={namespace}"]
    assert clusters.run(*as_pod, "exec", "-i", "near", "--", "cat", stdin="upgraded") == "upgraded"


def test_the_network_outlasts_a_restart_that_closes_the_api(clusters: ClusterPair, namespace: str, start: Start) -> None:
    near, far = start("near", "far")
    api = clusters.find(CORE_SERVICES, "kubernetes", "default")["spec"]["clusterIP"]
    near.reaches(far.address, far.listen(80))
    assert far.api(api, "GET", "/api").status == 200
    opened = clusters.values()["namespaces"]
    clusters.install({"namespaces": opened | {namespace: {"hosts": [clusters.accounts["home"]]}}})
    near.reaches(far.address, 80)
    assert far.reaches(near.address, near.listen()) == far.address
    with pytest.raises((ConnectionError, ssl.SSLEOFError)):
        far.api(api, "GET", "/api")
    [at_home] = start("far-home")
    assert clusters.host_of(at_home.pod) == "home"
    at_home.reaches(far.address, 80)

    clusters.install()
    near.reaches(far.address, 80)
    assert far.api(api, "GET", "/api").status == 200, "under the authority that the Pod got at its start"

    clusters.kubectl("delete", "pod", f"--namespace={namespace}", stand_in_name(far.pod))
    assert clusters.wait_pod(namespace, "far", "Failed")["status"]["reason"] == "StandInLost"
