"""Drives both clusters as their owner does: with Helm, kubectl, `veil` and both APIs."""

import json
import os
import secrets
import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

from bench.kubernetes import cluster as kubernetes
from bench.kubernetes import daemons
from bench.kubernetes.image import CHECKOUT, LAYOUT
from bench.kubernetes.machine import COMMAND_DEADLINE_S, SEARCH_PATH
from bench.virtual_node.kept import attach
from bench.virtual_node.machines import DNS, HOME, HOSTS, REAL_NODE, VEIL_NAMESPACE, PairMachines, started
from tests.kubernetes.stories.waiting import DEADLINE_S, until
from tests.storms.machine import VEIL
from veil.base.types import Obj
from veil.client.blocking import BlockingClient, token_config, unix_config
from veil.client.kinds import CORE_NAMESPACES, CORE_NODES, PODS, Resource
from veil.errors import NodeUnavailable
from veil.features.virtual_node.kinds import remote_name
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE

KEPT = "VEIL_TEST_CLUSTERS"
"""Names the folder of `python -m bench.virtual_node.up`."""

CHART = CHECKOUT / "packaging/helm/veil-virtual-node"
PATH = os.pathsep.join([str(CHECKOUT / ".setup/clients/helm/bin"), SEARCH_PATH])
SYSTEM = "veil-system"
NODE = "veil"
SECRET = "veil-kubeconfig"
STAY = "trap 'exit 0' TERM; while true; do sleep 3600 & wait; done"
_ACCOUNTS = Resource(kind="ServiceAccount", plural="serviceaccounts", group="", version="v1")


def unavailable() -> str | None:
    """Returns why the clusters cannot run here, in words for a person; None if they can."""
    if not shutil.which("helm", path=PATH) or not (os.environ.get(KEPT) or (CHECKOUT / LAYOUT / "index.json").exists()):
        return "Helm or Veil's image is missing: `make .setup/clients image` makes them"
    return kubernetes.unavailable()


def a_pod(name: str, script: str = STAY, *, on_veil: bool = True, **spec: object) -> Obj:
    """Returns a Pod with the label ``app=NAME``, whose container ``main`` runs ``script`` in busybox."""
    container = {"name": "main", "image": BUSYBOX_IMAGE, "command": ["sh", "-c", script]}
    place = {"runtimeClassName": "veil"} if on_veil else {"nodeSelector": {"kubernetes.io/hostname": REAL_NODE}}
    whole = {"containers": [container], "terminationGracePeriodSeconds": 2, **place, **spec}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": name}}, "spec": whole}


def is_ready(obj: Obj) -> bool:
    """True if a Pod or a Node is ready."""
    return any((one["type"], one["status"]) == ("Ready", "True") for one in obj.get("status", {}).get("conditions", ()))


class ClusterPair:
    """A command that fails raises NodeUnavailable with what it printed."""

    def __init__(self, machines: PairMachines) -> None:
        self.machines = machines
        self.facts = machines.facts()
        self.accounts = self.facts.accounts
        self.config = token_config(self.facts.server, (self.facts.kubernetes / "ca.crt").read_text(), self.facts.token)
        self.kubeconfig = self.facts.kubernetes / "admin.conf"
        self.environment = {"PATH": PATH, "HOME": str(self.facts.kubernetes), "KUBECONFIG": str(self.kubeconfig)}

    # Kubernetes

    def inside(self) -> AbstractContextManager[None]:
        """This thread is on the real node meanwhile, and reaches Pods, Services, both APIs and the chain."""
        return self.facts.wires[REAL_NODE].inside()

    @contextmanager
    def api(self) -> Iterator[BlockingClient]:
        with self.inside(), BlockingClient(self.config) as client:
            yield client

    def run(self, *command: str, stdin: str = "") -> str:
        """Returns what a command prints on the real node's network, with the administrator's kubeconfig."""
        with self.inside():
            return _output(command, self.environment, stdin)

    def kubectl(self, *arguments: str, stdin: str = "") -> str:
        return self.run("kubectl", *arguments, stdin=stdin)

    def apply(self, namespace: str, *objects: Obj) -> None:
        listed = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
        self.kubectl("apply", "--server-side", "--validate=false", f"--namespace={namespace}", "--filename=-", stdin=listed)

    def find(self, resource: Resource, name: str, namespace: str = "") -> Obj | None:
        with self.api() as api:
            return api.find(resource, name, namespace)

    def wait_pod(
        self, namespace: str, name: str, state: str | Callable[[Obj], object] = "Ready", *, deadline_s: float = DEADLINE_S
    ) -> Obj:
        """Returns the Pod once it is in ``state``: Ready, a phase, or what a function accepts."""

        def look() -> Obj | None:
            if (pod := self.find(PODS, name, namespace)) is None:
                return None
            if callable(state):
                return pod if state(pod) else None
            phase = pod["status"]["phase"]
            assert phase == state or phase not in ("Succeeded", "Failed"), f"{name} has ended: {pod['status']}"
            return pod if phase == state or (state == "Ready" and is_ready(pod)) else None

        return until(f"{name} is {getattr(state, '__name__', state)}", look, deadline_s=deadline_s)

    @contextmanager
    def namespace(self) -> Iterator[str]:
        """Yields a new namespace that accepts Pods. Its deletion is not awaited."""
        name = f"test-{secrets.token_hex(3)}"
        with self.api() as api:
            api.create(CORE_NAMESPACES, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
        try:
            until(f"{name} has its service account", lambda: self.find(_ACCOUNTS, "default", name))
            yield name
        finally:
            with self.api() as api:
                api.delete(CORE_NAMESPACES, name)

    # Veil

    def veil(self, *arguments: str, at: str = HOME) -> str:
        """Returns what `veil` prints for the operator of that machine."""
        node = self.facts.veil / at / "node"
        own = {"VEIL_DIR": str(node), "VEIL_KUBECONFIG": str(node / "api/kubeconfig"), "PYTHONPATH": str(CHECKOUT)}
        with self.facts.wires[at].inside():
            return _output((*VEIL, *arguments), {"PATH": PATH, "NO_COLOR": "1", **own}, "")

    def in_veil(self, resource: Resource = PODS) -> list[Obj]:
        """Returns the objects of the virtual node's namespace."""
        with BlockingClient(unix_config(self.facts.veil / HOME / "node/api.sock")) as api:
            return list(api.list(resource, VEIL_NAMESPACE)["items"])

    def host_of(self, pod: Obj) -> str | None:
        """Returns the machine that has a Pod of Kubernetes, as the home node says."""
        name = remote_name(pod["metadata"]["uid"])
        return next((one["spec"].get("nodeName") for one in self.in_veil() if one["metadata"]["name"] == name), None)

    # the chart

    def values(self) -> Obj:
        """Returns values that open all namespaces, for the other organisations' machines alone."""
        hosts = [account for name, account in self.accounts.items() if name in HOSTS]
        return {
            "image": self.machines.image(),
            "imagePullPolicy": "IfNotPresent",
            "veil": {"kubeconfigSecret": SECRET},
            "budget": {"cpu": "16", "memory": "32Gi", "ephemeral-storage": "100Gi", "pods": 110},
            "namespaces": {"*": {"hosts": hosts, "apiAccounts": ["*"]}},
            "network": {"ranges": [str(daemons.PODS), str(daemons.SERVICES)], "dns": DNS, "domain": "cluster.local"},
            "certificate": {"approve": True},
        }

    def installed(self) -> Obj | None:
        """Returns the values of the release, if there is one."""
        if not self._helm("list", "--short").strip():
            return None
        return dict(json.loads(self._helm("get", "values", "veil", "--output=json")))

    def install(self, values: Obj | None = None) -> None:
        """Installs or upgrades the chart, and waits for the Node. Each key of ``values`` replaces that of :meth:`values`."""
        kubeconfig = {"kubeconfig": (self.facts.veil / "kubeconfig").read_text()}
        self.apply(
            SYSTEM,
            {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": SYSTEM}},
            {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": SECRET}, "stringData": kubeconfig},
        )
        self._helm("upgrade", "--install", "veil", str(CHART), "--values=-", stdin=json.dumps(self.values() | (values or {})))
        self._wait_node()

    def uninstall(self) -> None:
        self._helm("uninstall", "veil", "--wait", "--ignore-not-found")

    def restart_virtual_node(self) -> None:
        self.kubectl("rollout", "restart", "deployment", f"--namespace={SYSTEM}")
        self._wait_node()

    def report(self) -> str:
        """Returns what helps to understand a failure."""
        script = f"""kubectl get nodes,pods -A -o wide; kubectl events -A --types=Warning | tail -n 20
            kubectl get pods -n {SYSTEM} -o name | xargs -rn1 kubectl logs -n {SYSTEM} --tail=40
            tail -n 20 {self.facts.veil}/*/node.log"""
        return self.run("sh", "-c", script)

    def _wait_node(self) -> None:
        self.kubectl("rollout", "status", "deployment", f"--namespace={SYSTEM}", f"--timeout={DEADLINE_S:.0f}s")
        until("the Node is ready", lambda: is_ready(self.find(CORE_NODES, NODE) or {}))

    def _helm(self, *arguments: str, stdin: str = "") -> str:
        return self.run("helm", f"--namespace={SYSTEM}", *arguments, stdin=stdin)


@contextmanager
def cluster_pair(hosts: int = 1) -> Iterator[ClusterPair]:
    """Yields the clusters that KEPT names, or else new ones. See :func:`unavailable` first."""
    if kept := os.environ.get(KEPT):
        yield ClusterPair(attach(Path(kept)))
        return
    with started(hosts) as machines:
        yield ClusterPair(machines)


def _output(command: tuple[str, ...], environment: dict[str, str], stdin: str) -> str:
    done = subprocess.run(command, env=environment, input=stdin, capture_output=True, text=True, timeout=COMMAND_DEADLINE_S)
    if done.returncode:
        raise NodeUnavailable(f"{' '.join(command)[:200]} ended with {done.returncode}: {(done.stdout + done.stderr)[-3000:]}")
    return done.stdout
