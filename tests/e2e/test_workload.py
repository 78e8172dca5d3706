"""The main job, seen from the outside: a manifest becomes containers, a leaf on chain, and later nothing."""

import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, PATIENCE_S, ROOT, Cluster
from tests.e2e.cluster.names import HOME, IS_FOUNDED
from tests.waiting import eventually
from veil.host.runtime.daemon import why_unavailable

pytestmark = pytest.mark.e2e


def running(cluster: Cluster) -> dict[str, int]:
    """Container id → pid on all nodes; where there is no containerd to ask, the ids alone."""
    found: dict[str, int] = {}
    for name, ids in cluster.all_containers().items():
        pids = cluster.task_pids(name) if cluster.runtime == "containerd" else {}
        found |= {id: pids.get(id, 0) for id in ids}
    return found


def test_hello_runs_and_goes(cluster: Cluster) -> None:
    hello = str(ROOT / "manifests" / "hello.yaml")
    before = len(cluster.logs())
    assert "created" in cluster.veil("apply", "-f", hello).stdout
    cluster.veil("wait", "workload/hello", "--for=condition=Available", "--timeout", PATIENCE)

    workload = cluster.get("workload", "hello")
    replicas = workload["spec"]["replicas"]
    instances = [one for one in cluster.get("instances") if one["spec"]["workload"] == "hello"]
    assert len(instances) == replicas
    assert all(one["status"]["ready"] and one["status"]["node"] for one in instances)
    running = cluster.all_containers()
    assert sum(len(ids) for ids in running.values()) == replicas
    by_node = {name: sum(one["status"]["node"] == name for one in instances) for name in running}
    assert by_node == {name: len(ids) for name, ids in running.items()}, "the runtimes and the API disagree"
    assert not (IS_FOUNDED and running[HOME]), "in a founded cluster these tests are guests"

    assert "hello" in eventually(lambda: cluster.veil("logs", "workload/hello", "--tail", "2").stdout, what="a log line")
    assert "unchanged" in cluster.veil("apply", "-f", hello).stdout

    leaves = {one["status"]["placement"]["root"] for one in instances}
    data = "".join(str(entry["data"]) for entry in cluster.logs()[before:])
    assert all(root in data for root in leaves), "a leaf's root is not in the registry's events"

    cluster.veil("delete", "-f", hello)
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")
    assert cluster.veil("get", "workload", "hello", check=False).returncode == 1


@pytest.mark.skipif(why_unavailable() is not None, reason=f"plain processes ran in place of containers: {why_unavailable()}")
def test_containerd_runs_a_replica_apart_from_the_machine(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    cluster.veil("apply", "-f", str(manifest("apart")))
    cluster.veil("wait", "workload/apart", "--for=condition=Available", "--timeout", PATIENCE)
    (pid,) = running(cluster).values()
    shared = [
        kind for kind in ("pid", "mnt", "net") if os.readlink(f"/proc/{pid}/ns/{kind}") == os.readlink(f"/proc/self/ns/{kind}")
    ]
    assert not shared
    cluster.veil("delete", "workload", "apart")
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")


@pytest.mark.skipif(shutil.which("kubectl") is None, reason="kubectl is not installed")
def test_kubectl_lists_and_scales(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    kubectl = ["kubectl", "--kubeconfig", str(cluster.directory / "kubeconfig")]
    environment = {**os.environ, "HOME": str(cluster.directory)}

    def run(*arguments: str) -> str:
        done = subprocess.run([*kubectl, *arguments], capture_output=True, text=True, env=environment, timeout=PATIENCE_S)
        assert done.returncode == 0, done.stderr
        return done.stdout

    run("apply", "-f", str(manifest("scaled")))
    assert "scaled" in run("get", "workloads")
    run("wait", "workload/scaled", "--for=condition=Available", "--timeout", PATIENCE)
    first = running(cluster)
    assert len(first) == 1
    for replicas in (2, 1):
        run("patch", "workload", "scaled", "--type=merge", "-p", f'{{"spec":{{"replicas":{replicas}}}}}')
        eventually(lambda: len(running(cluster)) == replicas, timeout_s=60, what=f"{replicas} containers")  # noqa: B023
        assert first.items() <= running(cluster).items(), "scaling replaced a running replica"

    def names() -> list[str]:
        return [one["metadata"]["name"] for one in cluster.get("instances") if one["spec"]["workload"] == "scaled"]

    eventually(lambda: names() == ["scaled-1-0"], what="the first replica alone")
    run("delete", "workload", "scaled")
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")


DEPLOYMENT = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: named, labels: {app: named}}
spec:
  replicas: 2
  selector: {matchLabels: {app: named}}
  template:
    metadata: {labels: {app: named}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: conf, configMap: {name: conf}}]
      containers:
      - name: main
        image: docker.io/library/busybox:1.36
        command: [sh, -c, 'cat /etc/app/greeting; echo "$PASSWORD"; trap "exit 0" TERM; while :; do sleep 0.2; done']
        env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: login, key: password}}}]
        volumeMounts: [{name: conf, mountPath: /etc/app}]
"""
NAMED = """
apiVersion: v1
kind: ConfigMap
metadata: {name: conf}
data: {greeting: "good morning\\n"}
---
apiVersion: v1
kind: Secret
metadata: {name: login}
stringData: {password: hunter2}
"""


@pytest.mark.skipif(os.geteuid() != 0, reason="only root mounts a ConfigMap")
def test_a_deployment_gets_what_it_names_also_when_that_comes_later(cluster: Cluster, tmp_path: Path) -> None:
    """As `kubectl apply -f FOLDER` does, which knows no order."""
    for name, text in (("deployment", DEPLOYMENT), ("named", NAMED)):
        (tmp_path / f"{name}.yaml").write_text(text)
        cluster.veil("apply", "-f", str(tmp_path / f"{name}.yaml"))
    cluster.veil("wait", "workload/named", "--for=condition=Available", "--timeout", PATIENCE)

    def said() -> list[int]:
        text = cluster.veil("logs", "workload/named").stdout
        return [text.count(words) for words in ("good morning", "hunter2")]

    eventually(lambda: said() == [2, 2], what="what both replicas read")
    assert "hunter2" not in "".join(str(entry["data"]) for entry in cluster.logs())
    cluster.veil("delete", "-f", str(tmp_path))
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")


def test_a_changed_template_is_rolled_out(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    path = manifest("rolled", replicas=1)
    cluster.veil("apply", "-f", str(path))
    cluster.veil("wait", "workload/rolled", "--for=condition=Available", "--timeout", PATIENCE)
    path.write_text(path.read_text().replace("echo started", "echo began"))
    assert "configured" in cluster.veil("apply", "-f", str(path)).stdout

    def is_rolled_out(generation: int) -> None:
        told = cluster.veil("rollout", "status", "workload/rolled", "--timeout", PATIENCE).stdout
        assert told.splitlines()[-1] == f"rolled: generation {generation} is rolled out"
        (instance,) = [one for one in cluster.get("instances") if one["spec"]["workload"] == "rolled"]
        assert (instance["spec"]["generation"], instance["status"]["ready"]) == (generation, True)

    is_rolled_out(2)
    cluster.veil("rollout", "restart", "workload/rolled")
    is_rolled_out(3)
    eventually(lambda: "began" in cluster.veil("logs", "workload/rolled").stdout, what="the new template's output")
    eventually(lambda: sum(len(ids) for ids in cluster.all_containers().values()) == 1, what="the old containers' end")
    cluster.veil("delete", "workload", "rolled")
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")


ONE_ON_EACH_NODE = "  together: true\n  placement: {antiAffinity: true}"
"""Three nodes then have room for three replicas, whatever else runs on them."""


def ranks(cluster: Cluster) -> list[dict[str, Any]]:
    return [one.get("status", {}) for one in cluster.get("instances") if one["spec"]["workload"] == "ranks"]


@pytest.mark.own_node
def test_a_group_starts_whole_or_not_at_all(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    cluster.veil("apply", "-f", str(manifest("ranks", replicas=4, extra=ONE_ON_EACH_NODE)))

    def waits() -> list[dict[str, Any]]:
        conditions = cluster.get("workload", "ranks").get("status", {}).get("conditions", [])
        return [one for one in conditions if (one["type"], one["reason"]) == ("Placed", "NoRoomForGroup")]

    (placed,) = eventually(waits, timeout_s=90.0, what="the group says that it has no room")
    assert placed["message"].startswith("4 of 4 replicas have no node: 4 places are needed at once")
    assert not any(status.get("node") for status in ranks(cluster))
    eventually(lambda: not any(cluster.all_containers().values()), what="no container runs")

    file = str(manifest("ranks", replicas=3, extra=ONE_ON_EACH_NODE))
    cluster.veil("apply", "-f", file)
    cluster.veil("wait", "workload/ranks", "--for=condition=Available", "--timeout", PATIENCE)
    assert len({status["node"] for status in ranks(cluster) if status.get("node")}) == 3
    cluster.veil("delete", "-f", file)
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")
