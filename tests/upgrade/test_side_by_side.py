"""Organisations update one after the other: nodes of the last release and present ones are in one cluster meanwhile.

First one node of three has the present code, then two; then the registry is upgraded as well. Each time one node of either kind
has a namespace. All nodes run its workloads. The other kind's operator reads, changes and deletes them. Each uses the command of
its own release.
"""

import json
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster, chosen_runtime
from tests.e2e.cluster.machine import processes_of
from tests.e2e.cluster.rotation import committee_of_all, hold, switch_to
from tests.upgrade.released import LAST, ReleasedCluster, check_out
from tests.upgrade.user import APART, NODES, TOKEN, UP_TIMEOUT_S, apply, containers, node_dir, wait_for, workload
from tests.waiting import eventually
from veil import __version__

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(not os.environ.get("VEIL_TEST_SIDE_BY_SIDE"), reason="`make test-side-by-side` runs it"),
]

REPLICAS = len(NODES)
PORT = 8080
GREET = f"echo $0 $TOKEN; mkdir -p /www; hostname > /www/index.html; exec httpd -f -p {PORT} -h /www"
ASK = (
    "address=$(nslookup -type=a {0} | grep -A1 Name: | tail -1 | cut -d' ' -f2); "
    f"printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 5 $address {PORT} | tail -1"
)
"""Busybox asks for names, but its other programs do not without a libc."""


@dataclass(frozen=True)
class Mixed:
    """One cluster, and which of its nodes have the present code."""

    old: ReleasedCluster
    new: Cluster
    present: set[str] = field(default_factory=set)

    def of(self, node: str) -> Cluster:
        """The command of the release that ``node`` runs."""
        return self.new if node in self.present else self.old

    def veil(self, node: str, *words: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        """What the operator of ``node`` does there."""
        return self.of(node).veil(*words, at=node, check=check)

    def update(self, node: str) -> None:
        os.kill(self.old.node(node)["pids"]["node"], signal.SIGKILL)
        self.new.veil("dev", "start", node, "--dir", str(self.new.directory), timeout_s=UP_TIMEOUT_S)
        self.present.add(node)


@pytest.fixture
def mixed() -> Iterator[Mixed]:
    home = Path(tempfile.mkdtemp(prefix="veil-up-"))
    old = ReleasedCluster(home / "c", chosen_runtime(), check_out(LAST, home))
    new = Cluster(old.directory, old.runtime)
    where = ("--dir", str(old.directory))
    try:
        old.veil("dev", "up", "--nodes", str(len(NODES)), "--runtime", old.runtime, *where, timeout_s=UP_TIMEOUT_S)
        yield Mixed(old, new)
    finally:
        done = new.veil("dev", "down", *where, check=False)
        left = processes_of(old.directory)
        shutil.rmtree(home, ignore_errors=True)
        assert (done.returncode, left) == (0, []), done.stderr


NARROWED = {"ingress": [], "policyTypes": ["Ingress"]}
"""Nobody reaches them."""

WIDENED = {
    "ingress": [
        {"from": [{"podSelector": {"matchLabels": {"app": "greeter"}}}], "ports": [{"port": PORT, "endPort": PORT + 1}]},
        {"from": [{"ipBlock": {"cidr": "192.0.2.0/24", "except": ["192.0.2.128/25"]}}]},
    ],
    "egress": [{}, {"to": [{"ipBlock": {"cidr": "2001:db8::/32"}}], "ports": [{"port": 53, "protocol": "UDP"}]}],
    "policyTypes": ["Ingress", "Egress"],
}
"""They reach each other, by rules with something of everything that nodes tell each other of policies."""


@dataclass(frozen=True)
class Space:
    """A namespace of the operator of ``owner``, which is its home node. The operator of ``friend`` may do everything in it."""

    mixed: Mixed
    name: str
    owner: str
    friend: str

    def veil(self, node: str, *words: str) -> str:
        return self.mixed.veil(node, *words, "-n", self.name).stdout

    def apply(self, node: str, says: str) -> None:
        made = workload("greeter", namespace=self.name, replicas=REPLICAS, placement=APART, confidential=True)
        made["metadata"]["labels"] = {"app": "greeter"}
        made["spec"]["strategy"] = {"type": "RollingUpdate", "maxUnavailable": 1, "maxSurge": 0}
        made["spec"]["template"] |= {"network": "bridge", "metadata": {"labels": {"app": "greeter"}}}
        made["spec"]["template"]["containers"][0] |= {
            "command": ["/bin/sh", "-c", GREET, says],
            "ports": [{"containerPort": PORT}],
            "readinessProbe": {"tcpSocket": {"port": PORT}, "periodSeconds": 1},
        }
        apply(self.mixed.of(node), made, at=node)

    def begin(self) -> None:
        own = self.mixed.of(self.owner)
        apply(own, {"apiVersion": "veil.dev/v1alpha1", "kind": "Namespace", "metadata": {"name": self.name}}, at=self.owner)
        account = own.node(self.friend)["operator"]
        own.veil("rights", "grant", self.name, account, "edit", "request", "view", *node_dir(own, self.owner))
        self.apply(self.owner, "one")

    def instances(self, node: str) -> dict[str, str]:
        """By name, the node of each, as ``node`` shows it."""
        listed = json.loads(self.veil(node, "get", "instances", "-o", "json"))["items"]
        return {one["metadata"]["name"]: one.get("status", {}).get("node", "") for one in listed}

    def runs_everywhere(self, says: str) -> None:
        """Both see it, and read what all of its replicas say."""
        for node in (self.owner, self.friend):
            self.veil(node, "rollout", "status", "workload/greeter", "--timeout", PATIENCE)
            shown = self.instances(node)
            assert sorted(shown.values()) == list(NODES), f"{node} shows {shown}, and then\n{self.veil(node, 'get', 'instances')}"
            eventually(lambda node=node: self._is_said(node, says), what=f"{node} reads {says!r} of all in {self.name}")

    def _is_said(self, node: str, says: str) -> bool:
        lines = self.veil(node, "logs", "workload/greeter").splitlines()
        return len([line for line in lines if line.endswith(f"{says} {TOKEN}")]) == REPLICAS

    def reached(self) -> set[tuple[str, str]]:
        """Who is answered by whom: each replica asks for each by its name."""
        names = [f"greeter-{replica}.greeter.{self.name}.veil.internal" for replica in range(REPLICAS)]
        command = ("--", "/bin/sh", "-c", "; ".join(f"echo $({ASK.format(name)})" for name in names))
        asked = {
            one: self.mixed.veil(self.owner, "exec", "-n", self.name, one, *command).stdout for one in self.instances(self.owner)
        }
        return {(one, other) for one, said in asked.items() for other in said.split()}

    def narrow(self, rules: dict[str, Any]) -> None:
        spec = {"podSelector": {"matchLabels": {"app": "greeter"}}, **rules}
        metadata = {"name": "greeter", "namespace": self.name}
        policy = {"apiVersion": "veil.dev/v1alpha1", "kind": "NetworkPolicy", "metadata": metadata, "spec": spec}
        apply(self.mixed.of(self.owner), policy, at=self.owner)


def all_reach_all(space: Space, times: int = REPLICAS**2) -> None:
    eventually(lambda: len(space.reached()) == times, timeout_s=60, what=f"{times} answers in {space.name}")


def all_work_for_all(spaces: list[Space]) -> None:
    """A step of all namespaces before the next of one: most of the time is waiting."""
    for space in spaces:
        space.begin()
    for space in spaces:
        space.runs_everywhere("one")
    for space in spaces:
        all_reach_all(space)
        space.narrow(NARROWED)
    for space in spaces:
        all_reach_all(space, 0)
        space.narrow(WIDENED)
    for space in spaces:
        all_reach_all(space)
        space.apply(space.friend, "two")
    for space in spaces:
        space.runs_everywhere("two")
        space.veil(space.friend, "delete", "workload", "greeter")
    for space in spaces:
        space.veil(space.owner, "wait", "workload/greeter", "--for=delete", "--timeout", PATIENCE)


def test_nodes_of_the_last_release_work_beside_present_ones(mixed: Mixed) -> None:
    mixed.update("node-1")
    all_work_for_all([Space(mixed, "a", "node-1", "node-2"), Space(mixed, "b", "node-2", "node-1")])
    mixed.update("node-2")
    all_work_for_all([Space(mixed, "c", "node-2", "node-3"), Space(mixed, "d", "node-3", "node-2")])
    mixed.new.veil("cluster", "upgrade", "--keystore", str(mixed.new.directory / "admin.key"), *node_dir(mixed.new, "node-1"))
    all_work_for_all([Space(mixed, "e", "node-1", "node-3"), Space(mixed, "f", "node-3", "node-1")])


def test_replicas_stay_and_get_shells_through_a_whole_update(mixed: Mixed) -> None:
    space = Space(mixed, "kept", "node-1", "node-2")
    space.begin()
    space.runs_everywhere("one")
    before = mixed.new.all_containers()
    for node in NODES:
        mixed.update(node)
        space.runs_everywhere("one")
        all_reach_all(space)
    as_admin = ("--keystore", str(mixed.new.directory / "admin.key"), *node_dir(mixed.new, "node-1"))
    mixed.new.veil("policy", "set", "--least-version", __version__, *as_admin)
    all_reach_all(space)
    mixed.update("node-1")  # the home node forgets whom it has admitted
    space.runs_everywhere("one")
    all_reach_all(space)
    assert mixed.new.all_containers() == before


def test_a_mixed_cluster_rotates_its_keys(mixed: Mixed, tmp_path: Path) -> None:
    mixed.update("node-1")
    apply(mixed.new, workload("closed", confidential=True))
    wait_for(mixed.new, "closed")
    before = containers(mixed.new, "closed")
    everyone = committee_of_all(mixed.new, tmp_path, mixed.of)
    dealt = hold(mixed.new, everyone)
    assert dealt["abstaining"] == []
    switch_to(mixed.new, dealt, workloads=1)
    apply(
        mixed.new, workload("closed", replicas=REPLICAS, confidential=True), workload("apart", replicas=REPLICAS, placement=APART)
    )
    wait_for(mixed.new, "closed", "apart")
    assert before < containers(mixed.new, "closed")
    assert {node for node, _ in containers(mixed.new, "apart")} == set(NODES)
