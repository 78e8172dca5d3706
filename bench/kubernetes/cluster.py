"""A Kubernetes cluster for the time of a ``with`` block: a control plane and some nodes, each a machine on a wire.

Nothing of this machine's network is touched, so the API server is reached from a wire: by :meth:`Kubernetes.kubectl`, or by a
program that is started on one more wire of the same network. Pods reach each other and Services. The bridge enforces no
NetworkPolicy. Every node has the image of Veil's development clusters. Needs root.
"""

import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from ipaddress import IPv4Address
from pathlib import Path

from bench.kubernetes import daemons
from bench.kubernetes.credentials import ClusterAuthority
from bench.kubernetes.machine import COMMAND_DEADLINE_S, SEARCH_PATH, KubernetesMachine
from bench.kubernetes.router import RoutedWires
from bench.mesh.wires import Wires
from veil.errors import NodeUnavailable
from veil.host.runtime import daemon
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE, busybox_layer, write_image

NODES = 2
START_DEADLINE_S = 240.0
POLL_S = 0.3
PROGRAMS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "coredns", "kubelet", "kube-proxy", "kubectl")
_USERS = {
    "admin": "CN=admin,O=system:masters",
    "controllers": "CN=system:kube-controller-manager",
    "scheduler": "CN=system:kube-scheduler",
    "proxy": "CN=system:kube-proxy",
    "dns": "CN=dns",
}


def unavailable() -> str | None:
    """Returns why Kubernetes cannot run here, in words for a person; None if it can."""
    if missing := [program for program in PROGRAMS if not shutil.which(program, path=SEARCH_PATH)]:
        return f"not installed: {', '.join(missing)} (`make .setup/kubernetes` fetches them; or set VEIL_TEST_KUBERNETES)"
    if not (daemons.CNI_PLUGINS / "bridge").exists():
        return f"no CNI plugins in {daemons.CNI_PLUGINS} (Debian package containernetworking-plugins)"
    return daemon.why_unavailable()


@dataclass(frozen=True, slots=True)
class Kubernetes:
    """A cluster. ``directory`` has the administrator's kubeconfig, ``admin.conf``, and each machine's logs."""

    directory: Path
    control: KubernetesMachine
    nodes: list[KubernetesMachine]

    def kubectl(self, *arguments: str) -> str:
        """Returns what it printed, as the administrator. Raises NodeUnavailable when it fails."""
        environment = {"PATH": SEARCH_PATH, "HOME": str(self.directory), "KUBECONFIG": str(self.directory / "admin.conf")}
        with self.control.wire.inside():
            done = subprocess.run(
                ["kubectl", *arguments], env=environment, capture_output=True, text=True, timeout=COMMAND_DEADLINE_S
            )
        if done.returncode:
            raise NodeUnavailable(f"kubectl {arguments[0]} ended with {done.returncode}: {done.stderr.strip()[-500:]}")
        return done.stdout

    def load(self, name: str, archive: Path) -> None:
        """Gives every node the image in ``archive``, an OCI layout tar."""
        for node in self.nodes:
            node.run("ctr", "--namespace=k8s.io", "images", "import", f"--index-name={name}", str(archive))

    def wait(self, what: str, is_so: Callable[[], object]) -> None:
        """Until ``is_so`` returns something true. Raises NodeUnavailable when a daemon ends or the time is over."""
        end_s = time.monotonic() + START_DEADLINE_S
        while time.monotonic() < end_s:
            for machine in (self.control, *self.nodes):
                machine.check()
            with suppress(NodeUnavailable):  # a command fails until what it asks is there
                if is_so():
                    return
            time.sleep(POLL_S)
        raise NodeUnavailable(f"waited {START_DEADLINE_S:.0f} s for {what}", hint="run it with fewer other things at once")


@contextmanager
def kubernetes(network: Wires | RoutedWires, nodes: int = NODES) -> Iterator[Kubernetes]:
    """Yields a cluster that can run pods, and removes all of it afterwards. See :func:`unavailable` first."""
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="veil-kubernetes-")))
        names = ["control", *(f"node-{number}" for number in range(1, nodes + 1))]
        control, *others = (stack.enter_context(KubernetesMachine(directory, name, network.add())) for name in names)
        cluster = Kubernetes(directory, control, others)
        _issue_credentials(cluster)
        daemons.start_api_server(control)
        _prepare_nodes(cluster)
        _start(cluster)
        yield cluster


@contextmanager
def api_server(network: Wires) -> Iterator[Kubernetes]:
    """Yields a cluster of etcd and the API server alone, in which no controller changes an object."""
    with (
        tempfile.TemporaryDirectory(prefix="veil-kubernetes-") as directory,
        KubernetesMachine(Path(directory), "control", network.add()) as control,
    ):
        cluster = Kubernetes(Path(directory), control, [])
        _issue_credentials(cluster)
        daemons.start_api_server(control)
        cluster.wait("the API server", lambda: cluster.kubectl("get", "--raw=/readyz", "--request-timeout=2s"))
        yield cluster


def _issue_credentials(cluster: Kubernetes) -> None:
    address = IPv4Address(cluster.control.wire.address)
    authority = ClusterAuthority(cluster.directory, f"https://{address}:6443")
    names = ("kubernetes", "kubernetes.default", "kubernetes.default.svc")
    authority.issue("apiserver", "CN=kube-apiserver", [address, daemons.SERVICES[1], *names])
    for name, subject in _USERS.items():
        authority.issue(name, subject)
    for node in cluster.nodes:
        authority.issue(node.name, f"CN=system:node:{node.name},O=system:nodes", [IPv4Address(node.wire.address)])


def _prepare_nodes(cluster: Kubernetes) -> None:
    """Routes, containerd and images."""
    for node, pods in zip(cluster.nodes, daemons.PODS.subnets(new_prefix=24), strict=False):
        node.run("sysctl", "--write", "net.ipv4.ip_forward=1")
        if not node.run("ip", "route", "show", "default"):  # without one, nothing is sent to a Service
            node.run("ip", "route", "add", "default", "via", cluster.control.wire.address)
        leaving = ["-s", str(pods), "!", "-d", str(daemons.PODS), "-o", "wire", "-j", "MASQUERADE"]
        node.run("iptables", "-w", "-t", "nat", "-A", "POSTROUTING", *leaving)
        for other in {cluster.control, *cluster.nodes} - {node}:
            other.run("ip", "route", "add", str(pods), "via", node.wire.address)
        daemons.start_containerd(node, cluster.directory, pods)
    layer, archive = busybox_layer(), cluster.directory / "image.tar"
    cluster.wait("containerd", lambda: all(node.run("ctr", "version") for node in cluster.nodes))
    for name, config in ((BUSYBOX_IMAGE, {}), (daemons.PAUSE_IMAGE, {"Entrypoint": ["/bin/sleep", str(2**31 - 1)]})):
        write_image(archive, layer, config)
        cluster.load(name, archive)


def _start(cluster: Kubernetes) -> None:
    """All that needs the API server."""
    cluster.wait("the API server", lambda: cluster.kubectl("get", "--raw=/readyz", "--request-timeout=2s"))
    cluster.kubectl("create", "clusterrolebinding", "dns", "--clusterrole=view", "--user=dns")
    daemons.start_controllers(cluster.control, cluster.directory)
    for node in cluster.nodes:
        daemons.start_kubelet(node, cluster.directory, cluster.control.wire.address)
        daemons.start_proxy(node)
    cluster.wait("the nodes", lambda: cluster.kubectl("get", "nodes").split().count("Ready") == len(cluster.nodes))
    cluster.wait("their taints to go", lambda: not cluster.kubectl("get", "nodes", "--output=jsonpath={..taints}"))
    cluster.wait("the service account that pods need", lambda: cluster.kubectl("get", "serviceaccount", "default"))
