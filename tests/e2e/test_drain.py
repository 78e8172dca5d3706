"""A node is taken out of service while the cluster works: what it runs goes to the others, nothing runs twice."""

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.full_rounds import place_until
from tests.e2e.cluster.machine import Watched
from tests.e2e.cluster.names import HOME, NAMESPACE, SECOND
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(240)]

SPREAD = "  placement:\n    policy: Spread"
SINGLE = """
apiVersion: v1
kind: Pod
metadata: {name: single}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  containers: [{name: main, image: "busybox:1.36", command: [sleep, "3000"]}]
"""


@pytest.mark.own_node
def test_a_drained_node_hands_its_replicas_over(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    file = manifest("moved", replicas=4, extra=SPREAD)
    place_until(cluster, file, lambda: cluster.containers(SECOND), what="four replicas on three nodes leave none without")
    there = cluster.members[SECOND]["directory"]
    refused = cluster.veil("node", "drain", SECOND, check=False)
    assert refused.returncode == 1, f"{HOME}'s operator is not {SECOND}'s"
    with Watched(cluster.directory) as watched:
        drained = cluster.veil("node", "drain", SECOND, "--dir", there, "--timeout", PATIENCE)
    assert watched.looks
    assert not watched.twins
    assert drained.stdout.splitlines()[-1] == f"node/{SECOND} drained"
    assert f"waiting for {NAMESPACE}/moved-" in drained.stderr
    assert not cluster.containers(SECOND)
    eventually(lambda: sum(map(len, cluster.all_containers().values())) == 4, timeout_s=60, what="four replicas elsewhere")
    cluster.veil("wait", "workload/moved", "--for=condition=Available", "--timeout", PATIENCE)
    assert cluster.get("node", SECOND)["status"]["phase"] == "Cordoned"
    assert cluster.veil("node", "drain", SECOND, "--dir", there).stdout.splitlines() == [
        f"node/{SECOND} already cordoned",
        f"node/{SECOND} drained",
    ]
    cluster.veil("node", "uncordon", SECOND, "--dir", there)
    eventually(lambda: cluster.get("node", SECOND)["status"]["phase"] == "Active", what=f"{SECOND} takes replicas again")
    cluster.veil("delete", "workload", "moved")
    eventually(lambda: not any(cluster.all_containers().values()), timeout_s=60, what="no container left")


def test_an_evicted_pod_with_one_try_fails_and_runs_nowhere_else(cluster: Cluster, tmp_path: Path) -> None:
    (file := tmp_path / "pod.yaml").write_text(SINGLE)
    cluster.veil("apply", "-f", str(file))
    eventually(lambda: cluster.get("pod", "single")["status"]["phase"] == "Running", timeout_s=90, what="its start")
    (instance,) = [one for one in cluster.get("instances") if one["spec"]["workload"] == "single"]
    there = cluster.members[instance["status"]["node"]]["directory"]
    cluster.veil("node", "evict", f"{NAMESPACE}/{instance['metadata']['name']}", "--dir", there)
    eventually(lambda: "ended" in cluster.get("workload", "single")["status"], timeout_s=90, what="the record of its end")
    assert cluster.get("pod", "single")["status"]["phase"] == "Failed"
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")
    cluster.veil("delete", "-f", str(file))
