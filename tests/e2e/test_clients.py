"""Programs that know Kubernetes alone, against a cluster: Helm, and the client for Python. `make e2e` installs them."""

import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.cluster.dev_cluster import ROOT, Cluster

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
        done = subprocess.run([program, *words], capture_output=True, text=True, env=environment, timeout=90)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def says() -> str:
        return cluster.veil("logs", "workload/shop", "--no-prefix").stdout

    chart, waiting = str(Path(__file__).with_name("clients") / "chart"), ("--wait", "--timeout", "60s")
    helm("install", "shop", chart, *waiting)
    assert says() == "one and hunter2\n"
    helm("upgrade", "shop", chart, "--set", "word=two", *waiting)
    assert "two and hunter2\n" in says()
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
    apps.create_namespaced_deployment("default", client.V1Deployment(metadata=client.V1ObjectMeta(name="typed"), spec=spec))
    try:
        named = {"field_selector": "metadata.name=typed", "timeout_seconds": 60}
        for change in watch.Watch().stream(apps.list_namespaced_deployment, "default", **named):
            if change["object"].status.available_replicas:
                break
        (pod,) = core.list_namespaced_pod("default", label_selector="app=typed").items
        assert pod.status.phase == "Running"
        name = pod.metadata.name
        run = core.connect_get_namespaced_pod_exec
        said = stream.stream(run, name, "default", command=["echo", "hi"], stdout=True, stderr=True, stdin=False, tty=False)
        assert said == "hi\n"
        apps.patch_namespaced_deployment_scale("typed", "default", {"spec": {"replicas": 1}})
        assert core.delete_namespaced_pod(name, "default").metadata.uid == pod.metadata.uid
        since = {"resource_version": pod.metadata.resource_version, "timeout_seconds": 30}
        for change in watch.Watch().stream(core.list_namespaced_pod, "default", label_selector="app=typed", **since):
            if change["type"] == "ADDED":
                break
        assert core.read_namespaced_pod(name, "default").metadata.uid != pod.metadata.uid, "another one is in its place"
    finally:
        apps.delete_namespaced_deployment("typed", "default")
