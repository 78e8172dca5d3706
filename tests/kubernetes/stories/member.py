"""The organisation that has the Kubernetes cluster: it follows the how-to, and sees its pods and machines."""

import asyncio
import json
import re
from collections.abc import Iterator
from contextlib import contextmanager

import yaml

from bench.kubernetes.enforcement import enforce, is_enforcing
from bench.kubernetes.image import CHECKOUT
from bench.kubernetes.machine import KubernetesMachine
from bench.kubernetes.storage import STORAGE_CLASS
from tests.kubernetes.stories.grounds import ASK_FREELY, Grounds
from tests.kubernetes.stories.waiting import until
from tests.organisations.reader import Typed
from veil.base.settings.loading import read_env_file
from veil.base.types import Obj
from veil.features.kubernetes_member.marks import PodRole

PAGE = "how-to/join-with-a-kubernetes-cluster.md"
REGISTERED = "Without an invitation"
NAME = "campus"
NAMESPACE = "veil-member"
PAGE_DEADLINE_S = 660.0

SETTINGS = {
    "VEIL_PRESET": "dev",
    "VEIL_FINALITY": "latest",
    "VEIL_NODE_LABELS": f"{ASK_FREELY},site=True",
    "VEIL_NODE_COST": "1",
}
"""The node is the cheapest, so a workload with the policy LowestCost goes there whenever it can."""


class ClusterOperator:
    def __init__(self, grounds: Grounds) -> None:
        self.grounds = grounds
        self.kubernetes = grounds.kubernetes
        self._shell = grounds.operator

    # by the page

    def follow(self, heading: str, *, only: int | None = None, line: str = "") -> str:
        return asyncio.run(self._shell.follow(PAGE, heading, only=only, line=line, timeout_s=PAGE_DEADLINE_S))

    def install(self) -> str:
        """Returns what the page's commands print."""
        registry = read_env_file(self.grounds.plain.machines[0].node_directory / "node.env")
        sent = {name: registry[name] for name in ("VEIL_CHAIN_RPC", "VEIL_CONTRACT_ADDRESS")} | SETTINGS
        (self._shell.home / "node.env").write_text("".join(f"{name}={value}\n" for name, value in sent.items()))
        chart = str(CHECKOUT / "packaging/helm/veil-member")
        self._shell.knows(NAME=NAME, IMAGE=self.grounds.image, CLASS=STORAGE_CLASS, CHART=chart)
        return self.follow(REGISTERED, only=0)

    def join(self) -> None:
        plain = self.grounds.plain
        self.follow("1. Prepare")
        (account,) = re.findall(r"^account: +(0x\w+)", self.install(), re.MULTILINE)
        asyncio.run(plain.chain.fund(account))
        (peer,) = set(re.findall(r"12D3KooW\w+", self.follow(REGISTERED, only=1)))
        approved = asyncio.run(plain.machines[0].veil("node", "approve", peer, "--keystore", str(plain.administrator)))
        assert approved.code == 0, approved
        self.grounds.peer = peer

    def change(self, **values: object) -> None:
        file = self._shell.home / "member.yaml"
        file.write_text(yaml.safe_dump(yaml.safe_load(file.read_text()) | values))
        self.follow(REGISTERED, only=2)
        self.until_isolating()

    def veil(self, command: str) -> Typed:
        """Runs `veil` in the node's pod; ``command`` is for a shell."""
        return asyncio.run(self._shell.types(f"kubectl -n {NAMESPACE} exec -i deploy/veil -- veil {command}", timeout_s=180))

    # as the cluster's administrator

    def kubectl(self, *arguments: str) -> str:
        return self.kubernetes.kubectl(f"--namespace={NAMESPACE}", *arguments)

    def pods(self, role: PodRole) -> list[Obj]:
        return list(json.loads(self.kubectl("get", "pods", f"--selector={role.selector}", "--output=json"))["items"])

    def running(self, role: PodRole) -> list[Obj]:
        pods = [pod for pod in self.pods(role) if "deletionTimestamp" not in pod["metadata"]]
        return [pod for pod in pods if pod["status"]["phase"] == "Running"]

    def pods_of(self, workload: str) -> list[Obj]:
        """Returns them in whatever state."""
        return [pod for pod in self.pods(PodRole.INSTANCE) if pod["spec"]["containers"][0]["name"] == workload]

    def machines_of(self, workload: str) -> list[str]:
        """Returns where its pods run."""
        pods = self.running(PodRole.INSTANCE)
        return [pod["spec"]["nodeName"] for pod in pods if pod["spec"]["containers"][0]["name"] == workload]

    def machines(self) -> tuple[KubernetesMachine, KubernetesMachine]:
        """Returns the machine of the node's pod, and the other one."""
        (pod,) = until("the node's pod runs", lambda: self.running(PodRole.NODE))
        own, other = sorted(self.kubernetes.nodes, key=lambda machine: machine.name != pod["spec"]["nodeName"])
        return own, other

    @contextmanager
    def cordoned(self, machine: KubernetesMachine) -> Iterator[None]:
        self.kubectl("cordon", machine.name)
        try:
            yield
        finally:
            self.kubectl("uncordon", machine.name)

    def drain(self, machine: KubernetesMachine) -> None:
        self.kubectl("drain", machine.name, "--delete-emptydir-data", "--ignore-daemonsets", "--timeout=240s")

    def restart_node(self) -> None:
        self.kubectl("rollout", "restart", "deployment/veil")
        self.until_node_runs()

    def until_node_runs(self) -> None:
        self.kubectl("rollout", "status", "deployment/veil", "--timeout=240s")

    def enforce_policies(self) -> None:
        """The node tries them when it starts."""
        if not is_enforcing(self.kubernetes):
            enforce(self.kubernetes)
            self.restart_node()
        self.until_isolating()

    def until_isolating(self) -> None:
        """After each start the node declines strangers' work until its trial has passed. Doctor only warns of that."""
        until("the node has tried NetworkPolicies", lambda: re.search(r"Isolated +ok", self.veil("doctor").out))

    def held_milli(self) -> int:
        """Returns the processors that running placeholders hold."""
        return sum(map(requested_milli, self.running(PodRole.PLACEHOLDER)))

    def report(self) -> str:
        """Returns what helps to understand a story that has failed."""
        pods = self.kubectl("get", "pods", "--output=wide")
        logs = self.kubectl("logs", f"--selector={PodRole.NODE.selector}", "--all-containers", "--tail=40", "--ignore-errors")
        return f"{pods}\n{logs}"


def requested_milli(pod: Obj) -> int:
    figures = [one.get("resources", {}).get("requests", {}).get("cpu", "0") for one in pod["spec"]["containers"]]
    return sum(int(figure[:-1]) if figure.endswith("m") else int(figure) * 1000 for figure in figures)
