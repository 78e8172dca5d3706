"""kill -9 of what matters: containers are adopted, rounds end with one binding, the chain comes back."""

import os
import signal
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, PATIENCE_S, Cluster, kill, restart_node
from tests.e2e.cluster.full_rounds import IN_A_ROUND
from tests.e2e.cluster.names import IS_FOUNDED, SECOND, THIRD
from tests.waiting import eventually
from veil.secrecy.placement.settings import PRESETS

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(240)]

PRESET = PRESETS["lan" if IS_FOUNDED else "dev"]

SETTLE_S = 3.0
"""Time for a node to do what it must not do."""


def node_is_ready(cluster: Cluster, name: str) -> bool:
    """Its own conditions, asked at itself."""
    found = cluster.veil("get", "node", name, "-o", "json", check=False, at=name)
    return found.returncode == 0 and not any(bad in found.stdout for bad in ('"status": "False"', '"status": "Unknown"'))


def may_have_lost_its_leases(killed_s: float) -> bool:
    """True if a node that was killed then, and is back now, may have been silent for a lease: its replicas then move."""
    return time.monotonic() - killed_s > PRESET.lease_s - 2 * PRESET.renew_s


def replicas(cluster: Cluster) -> list[str]:
    """The ids of all containers; one that runs twice is there twice."""
    return sorted(container for ids in cluster.all_containers().values() for container in ids)


def test_a_killed_nodes_containers_are_adopted(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    """Also when its projection is lost: it is rebuilt from the chain.

    One replica fits on no other node, so its container has to stay however long the restart takes.
    """
    cluster.veil("apply", "-f", str(manifest("adopted")))
    cluster.veil("wait", "workload/adopted", "--for=condition=Available", "--timeout", PATIENCE)
    name = next(one for one in cluster.get("instances") if one["spec"]["workload"] == "adopted")["status"]["node"]
    movable = cluster.containers(name)
    here = f"  placement: {{nodeSelector: {{kubernetes.io/hostname: {name}}}}}"
    cluster.veil("apply", "-f", str(manifest("pinned", extra=here)))
    cluster.veil("wait", "workload/pinned", "--for=condition=Available", "--timeout", PATIENCE)
    before, each_once = cluster.task_pids(name), replicas(cluster)
    assert len(before) == len(each_once) == 2
    kill(cluster, name)
    killed_s = time.monotonic()
    Path(cluster.members[name]["directory"], "store.db").unlink()
    assert restart_node(cluster, name).wait(timeout=PATIENCE_S) == 0
    if may_have_lost_its_leases(killed_s):
        before = {container: pid for container, pid in before.items() if container not in movable}
        eventually(lambda: replicas(cluster) == each_once, timeout_s=90, what="each replica runs once")
    eventually(lambda: node_is_ready(cluster, name), what=f"{name} is ready")
    cluster.veil("wait", "workload/pinned", "--for=condition=Available", "--timeout", PATIENCE)
    time.sleep(SETTLE_S)
    assert cluster.task_pids(name).items() >= before.items(), "a container was restarted instead of adopted"
    assert replicas(cluster) == each_once
    assert cluster.get("workload", "adopted")["metadata"]["uid"] in cluster.veil("get", "workloads", "-o", "json", at=name).stdout
    cluster.veil("delete", "workload", "adopted", "pinned")
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")


def test_a_killed_coordinators_round_ends_with_one_binding(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    """Every node but the user's own is killed once in the middle of placing; which of them coordinates is not asked."""
    cluster.veil("apply", "-f", str(manifest("raced", replicas=3, extra=IN_A_ROUND)))
    starting, killed_s = [], time.monotonic()
    for name in (SECOND, THIRD):
        time.sleep(0.7)
        kill(cluster, name)
        starting.append(restart_node(cluster, name))
    assert [one.wait(timeout=PATIENCE_S) for one in starting] == [0, 0]
    may_move = may_have_lost_its_leases(killed_s)
    cluster.veil("wait", "workload/raced", "--for=condition=Available", "--timeout", PATIENCE)
    if may_move:
        eventually(lambda: len(now := replicas(cluster)) == len(set(now)) == 3, timeout_s=90, what="each replica runs once")
    time.sleep(SETTLE_S)
    running = replicas(cluster)
    assert len(running) == 3, running
    assert len({container.rsplit("-g", 1)[-1] for container in running}) == 3, f"a replica runs twice: {running}"
    cluster.veil("delete", "workload", "raced")
    eventually(lambda: not any(cluster.all_containers().values()), timeout_s=60, what="no container left")


def test_without_the_chain_containers_stay_and_the_user_is_told(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    cluster.veil("apply", "-f", str(manifest("kept")))
    cluster.veil("wait", "workload/kept", "--for=condition=Available", "--timeout", PATIENCE)
    chain = cluster.status()["chain"]["pid"]
    os.kill(chain, signal.SIGSTOP)
    try:
        done = cluster.veil("apply", "-f", str(manifest("unsent")), check=False, timeout_s=90)
        assert done.returncode == 2
        assert "chain" in done.stderr.lower()
        assert sum(len(ids) for ids in cluster.all_containers().values()) == 1
    finally:
        os.kill(chain, signal.SIGCONT)
    cluster.veil("delete", "workload", "kept")
    cluster.veil("delete", "workload", "unsent", check=False)
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")
