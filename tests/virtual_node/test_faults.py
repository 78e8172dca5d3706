"""No Pod runs twice, none fails for an outage, and nothing is left behind. The hosts' processes are the witnesses."""

import os
from dataclasses import dataclass

import pytest

from bench.virtual_node.clusters import STAY, SYSTEM, ClusterPair, a_pod
from tests.kubernetes.stories.waiting import DEADLINE_S, throughout, until
from tests.virtual_node.looks import processes_with
from veil.client.kinds import WORKLOADS
from veil.features.virtual_node.pods.reconciler import LOST_AFTER_S, RETRY_S
from veil.features.virtual_node.pods.status import condition, holds
from veil.node.instances.once import UNDOUBTED_MAX_S

OUTAGE_S = float(os.environ.get("OUTAGE_S", "600"))
POLICIES = {"server": "Always", "task": "Never"}


@dataclass(frozen=True)
class Running:
    """A placed Pod and one in the pool, and the processes with which they began."""

    clusters: ClusterPair
    namespace: str
    first: set[int]

    def processes(self) -> set[int]:
        return processes_with(self.namespace)

    def stay(self, span_s: float) -> None:
        throughout("the same processes run", lambda: self.processes() == self.first, span_s)

    def assert_unharmed(self) -> None:
        for name in POLICIES:
            assert self.clusters.wait_pod(self.namespace, name)["status"]["containerStatuses"][0]["restartCount"] == 0
        lookup = ("nslookup", "-type=a", "kubernetes.default.svc.cluster.local")
        until(
            "exec and DNS work",
            lambda: all(self.clusters.kubectl("exec", "-n", self.namespace, one, "--", *lookup) for one in POLICIES),
        )
        assert self.processes() == self.first


@pytest.fixture
def running(clusters: ClusterPair, namespace: str) -> Running:
    clusters.apply(namespace, *(a_pod(name, f"{STAY} # {namespace}", restartPolicy=one) for name, one in POLICIES.items()))
    for name in POLICIES:
        clusters.wait_pod(namespace, name)
    found = Running(clusters, namespace, processes_with(namespace))
    assert len(found.first) == len(POLICIES)
    return found


def test_the_virtual_node_adopts_its_pods_and_ends_orphans(clusters: ClusterPair, namespace: str, running: Running) -> None:
    clusters.apply(namespace, a_pod("orphan", f"{STAY} # {namespace}"))
    clusters.wait_pod(namespace, "orphan")
    clusters.kubectl("scale", "deployment", "--all", "-n", SYSTEM, "--replicas=0")
    until("the virtual node is gone", lambda: not clusters.kubectl("get", "pods", "-n", SYSTEM, "-o", "name"))
    clusters.kubectl("delete", "pod", "orphan", "-n", namespace, "--force")
    assert running.processes() > running.first
    clusters.kubectl("scale", "deployment", "--all", "-n", SYSTEM, "--replicas=1")
    until("the orphan has ended", lambda: running.processes() == running.first)
    running.assert_unharmed()


def test_pods_outlive_a_restart_of_the_home_node(clusters: ClusterPair, running: Running) -> None:
    clusters.machines.stop_node("home")
    clusters.machines.start("home")
    running.stay(LOST_AFTER_S + RETRY_S)
    running.assert_unharmed()


@pytest.mark.parametrize(("outage", "repair"), [("stop_node", "start"), ("cut_cable", "mend_cable")])
def test_pods_are_not_ready_while_the_home_node_is_away(
    clusters: ClusterPair, running: Running, outage: str, repair: str
) -> None:
    getattr(clusters.machines, outage)("home")
    try:
        for name in POLICIES:
            pod = clusters.wait_pod(running.namespace, name, lambda pod: not holds(pod, "Ready"))
            assert (pod["status"]["phase"], condition(pod, "Ready")["reason"]) == ("Running", "Unreachable")
    finally:
        getattr(clusters.machines, repair)("home")
    running.assert_unharmed()


def test_pods_outlive_the_api_servers_absence(clusters: ClusterPair, running: Running) -> None:
    clusters.machines.stop_api_server()
    try:
        running.stay(OUTAGE_S)
    finally:
        clusters.machines.start_api_server()
    running.stay(LOST_AFTER_S + RETRY_S)
    running.assert_unharmed()


def test_the_pods_of_a_lost_host_fail_and_never_run_again(clusters: ClusterPair, namespace: str, running: Running) -> None:
    """The host coordinates half of the shards. If the Pod's uid falls into one of these, no coordinator misses the host."""
    clusters.machines.cut_power("partner")
    try:
        for name in POLICIES:
            failed = clusters.wait_pod(namespace, name, "Failed", deadline_s=DEADLINE_S + UNDOUBTED_MAX_S)
            assert holds(failed, "DisruptionTarget")
    finally:
        clusters.machines.start("partner")
    clusters.apply(namespace, a_pod("successor"))
    throughout("they do not run again", lambda: not running.processes(), 20)
    clusters.wait_pod(namespace, "successor")
    assert not running.processes()


def test_nothing_is_left_of_an_uninstalled_chart(clusters: ClusterPair, namespace: str, running: Running) -> None:
    clusters.uninstall()
    assert not running.processes()
    assert not clusters.in_veil(WORKLOADS)
    kinds = "nodes,leases,csr,runtimeclasses,storageclasses,clusterroles,clusterrolebindings,rolebindings,jobs,pods,services"
    until("the cluster has nothing of Veil", lambda: "veil" not in clusters.kubectl("get", kinds, "-A", "-o", "name"))
    until("the namespace is empty", lambda: not clusters.kubectl("get", "pods,secrets,netpol", "-n", namespace, "-o", "name"))
