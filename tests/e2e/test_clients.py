"""Programs that know Kubernetes alone, against a cluster: kubectl, and Helm and the client for Python, which
`make e2e` installs."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, PATIENCE_S, ROOT, Cluster
from tests.e2e.cluster.names import NAMESPACE
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(240)]

CLIENTS = ROOT / ".setup" / "clients"


@pytest.fixture
def kubernetes(monkeypatch: pytest.MonkeyPatch) -> Any:
    monkeypatch.setattr(sys, "path", [*sys.path, str(CLIENTS)])
    return pytest.importorskip("kubernetes")


def test_a_chart_is_installed_upgraded_and_taken_back(cluster: Cluster, tmp_path: Path) -> None:
    program = shutil.which("helm") or shutil.which("helm", path=str(CLIENTS / "helm" / "bin"))
    if program is None:
        pytest.skip("there is no helm")
    environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "KUBECONFIG": str(cluster.directory / "kubeconfig")}

    def helm(*words: str) -> str:
        done = subprocess.run([program, *words], capture_output=True, text=True, env=environment, timeout=PATIENCE_S)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def says() -> str:
        return cluster.veil("logs", "workload/shop", "--no-prefix").stdout

    chart, waiting = str(Path(__file__).with_name("clients") / "chart"), ("--wait", "--timeout", PATIENCE)
    helm("install", "shop", chart, *waiting)
    assert eventually(says, what="its first line") == "one and hunter2\n"
    helm("upgrade", "shop", chart, "--set", "word=two", *waiting)
    eventually(lambda: "two and hunter2\n" in says(), what="the new replica's line")
    helm("rollback", "shop", "1", *waiting)
    assert [line.split("\t")[0].strip() for line in helm("history", "shop").splitlines()[1:]] == ["1", "2", "3"]
    helm("uninstall", "shop", *waiting)
    left = [one["metadata"]["name"] for kind in ("workloads", "configmaps", "secrets") for one in cluster.get(kind)]
    assert not [name for name in left if "shop" in name], "a release is kept in Secrets, and leaves none"


def test_the_client_for_python(cluster: Cluster, kubernetes: Any) -> None:
    from kubernetes import client, config, stream, watch  # type: ignore[import-not-found,unused-ignore]

    config.load_kube_config(str(cluster.directory / "kubeconfig"))
    core, apps = client.CoreV1Api(), client.AppsV1Api()
    container = client.V1Container(name="main", image="veil.dev/busybox:1", command=["sleep", "1000"])
    pods = client.V1PodSpec(containers=[container], termination_grace_period_seconds=0)
    labels = {"app": "typed"}
    template = client.V1PodTemplateSpec(metadata=client.V1ObjectMeta(labels=labels), spec=pods)
    spec = client.V1DeploymentSpec(selector=client.V1LabelSelector(match_labels=labels), template=template)
    apps.create_namespaced_deployment(NAMESPACE, client.V1Deployment(metadata=client.V1ObjectMeta(name="typed"), spec=spec))
    try:
        named = {"field_selector": "metadata.name=typed", "timeout_seconds": PATIENCE_S}
        for change in watch.Watch().stream(apps.list_namespaced_deployment, NAMESPACE, **named):
            if change["object"].status.available_replicas:
                break
        (pod,) = core.list_namespaced_pod(NAMESPACE, label_selector="app=typed").items
        assert pod.status.phase == "Running"
        name = pod.metadata.name
        run = core.connect_get_namespaced_pod_exec
        said = stream.stream(run, name, NAMESPACE, command=["echo", "hi"], stdout=True, stderr=True, stdin=False, tty=False)
        assert said == "hi\n"
        apps.patch_namespaced_deployment_scale("typed", NAMESPACE, {"spec": {"replicas": 1}})
        assert core.delete_namespaced_pod(name, NAMESPACE).metadata.uid == pod.metadata.uid
        since = {"resource_version": pod.metadata.resource_version, "timeout_seconds": PATIENCE_S}
        for change in watch.Watch().stream(core.list_namespaced_pod, NAMESPACE, label_selector="app=typed", **since):
            if change["type"] == "ADDED":
                break
        assert core.read_namespaced_pod(name, NAMESPACE).metadata.uid != pod.metadata.uid, "another one is in its place"
    finally:
        apps.delete_namespaced_deployment("typed", NAMESPACE)


DEADLINE_S = 90.0
DEPLOYMENT = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: grows}
spec:
  selector: {matchLabels: {app: grows}}
  strategy: {rollingUpdate: {maxSurge: 2}}
  template:
    metadata: {labels: {app: grows}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: main
        image: busybox:1.36
        command: COMMAND
        resources: {requests: {cpu: 100m}}
"""
BUSY = DEPLOYMENT.replace("COMMAND", "[sh, -c, 'while :; do :; done']")
IDLE = DEPLOYMENT.replace("COMMAND", "[sleep, '1000']")


@pytest.mark.timeout(400)
@pytest.mark.skipif(not shutil.which("kubectl"), reason="there is no kubectl")
def test_a_busy_workload_grows_and_shrinks_when_idle(cluster: Cluster, tmp_path: Path) -> None:
    environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "KUBECONFIG": str(cluster.directory / "kubeconfig")}

    def kubectl(*words: str, stdin: str = "") -> str:
        done = subprocess.run(
            ["kubectl", *words], input=stdin, capture_output=True, text=True, env=environment, timeout=PATIENCE_S
        )
        assert done.returncode == 0, done.stderr
        return done.stdout

    def replicas() -> list[str]:
        """Returns how many are wanted, and how many are ready."""
        return kubectl("get", "deployment/grows", "-o", "jsonpath={.spec.replicas} {.status.readyReplicas}").split()

    def until(what: str, count: str) -> None:
        eventually(lambda: replicas() == [count, count], timeout_s=DEADLINE_S, what=what, every_s=0.5)

    kubectl("apply", "-f", "-", stdin=BUSY)
    try:
        kubectl("autoscale", "deployment/grows", "--min=1", "--max=2", "--cpu-percent=10")
        until("it has grown", "2")
        eventually(lambda: "New size: 2" in kubectl("describe", "hpa", "grows"), timeout_s=DEADLINE_S, what="the event")
        assert "/10%" in kubectl("get", "hpa", "grows")
        described = cluster.veil("describe", "hpa", "grows").stdout
        assert ("SuccessfulRescale" in described, "grows-1-0" in described) == (True, False), "its own events alone"

        (tmp_path / "idle.yaml").write_text(IDLE)
        cluster.veil("apply", "-f", str(tmp_path / "idle.yaml"))
        assert replicas()[0] == "2", "the manifest names no number, and the window of five minutes holds it"
        at_once = {"spec": {"behavior": {"scaleDown": {"stabilizationWindowSeconds": 0}}}}
        kubectl("patch", "hpa", "grows", "-p", json.dumps(at_once))
        until("it has shrunk", "1")
    finally:
        print(kubectl("describe", "hpa"))
        kubectl("delete", "--ignore-not-found", "hpa/grows", "deployment/grows")
    eventually(lambda: not [one for one in cluster.get("instances") if one["spec"]["workload"] == "grows"], timeout_s=DEADLINE_S)
