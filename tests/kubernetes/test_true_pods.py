"""The same Pods run on Kubernetes and on Veil, and a watch reports the same of them. The manual lists what is not compared."""

import json
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from itertools import groupby
from pathlib import Path

import pytest

from bench.kubernetes.cluster import Kubernetes
from tests.e2e.cluster.dev_cluster import PATIENCE_S, Cluster
from veil.base.types import Obj
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE

Kubectl = Callable[..., str]

NAMESPACE = "stories"
PODS = f"/api/v1/namespaces/{NAMESPACE}/pods"
CONDITIONS = ("PodScheduled", "Initialized", "ContainersReady", "Ready")


def runs(script: str, name: str = "main", **more: object) -> Obj:
    return {"name": name, "image": BUSYBOX_IMAGE, "command": ["sh", "-c", script], **more}


STAYS = runs("sleep 3000")
ONCE = runs(
    "test -e /kept/seen && sleep 3000; echo first | tee /kept/seen /dev/termination-log; exit 4",
    volumeMounts=[{"name": "kept", "mountPath": "/kept"}],
)
STORIES: dict[str, tuple[Obj, str]] = {
    "serves": ({"containers": [STAYS], "initContainers": [runs("true", "first")]}, "Running"),
    "succeeds": ({"containers": [runs("sleep 2")]}, "Succeeded"),
    "fails": (
        {"containers": [runs("sleep 2; echo no input >/dev/termination-log; exit 3", securityContext={"runAsUser": 7})]},
        "Failed",
    ),
    "pair": ({"containers": [STAYS, runs("true", "task")]}, "Running"),
    "unready": ({"containers": [STAYS | {"readinessProbe": {"tcpSocket": {"port": 1}}}, STAYS | {"name": "side"}]}, "Running"),
    "restarts": ({"containers": [ONCE], "restartPolicy": "Always", "volumes": [{"name": "kept", "emptyDir": {}}]}, "Running"),
    "bad-start": ({"containers": [STAYS], "initContainers": [runs("sleep 2; exit 5", "first")]}, "Failed"),
    "nowhere": ({"containers": [STAYS], "nodeSelector": {"example.org/none": "none"}}, "Pending"),
}
"""Each Pod's spec, and the phase in which it stays."""


@pytest.fixture
def veil() -> Iterator[Kubectl]:
    with tempfile.TemporaryDirectory(prefix="veil-pods-") as directory:
        made = Cluster(Path(directory, "c"), "containerd")
        try:
            made.veil("dev", "up", "--dir", str(made.directory))
            yield lambda *words: subprocess.check_output(["kubectl", f"--kubeconfig={directory}/c/kubeconfig", *words], text=True)
        finally:
            made.veil("dev", "down", "--dir", str(made.directory))


def begin(kubectl: Kubectl, manifest: Path) -> str:
    """Returns the version before the first Pod."""
    kubectl("create", "namespace", NAMESPACE)
    kubectl("create", "serviceaccount", "stories", "-n", NAMESPACE)
    version = json.loads(kubectl("get", "--raw", PODS))["metadata"]["resourceVersion"]
    kubectl("create", "-n", NAMESPACE, "-f", str(manifest))
    assert [one["metadata"]["name"] for one in json.loads(kubectl("get", "--raw", PODS))["items"]] == sorted(STORIES)
    return str(version)


def watched(kubectl: Kubectl, version: str) -> dict[str, Obj]:
    """Returns each Pod's last state, and its phases. A watch may miss a short time of Pending or Running."""
    events: dict[str, list[Obj]] = {}
    for line in kubectl("get", "--raw", f"{PODS}?watch=1&timeoutSeconds=3&resourceVersion={version}").splitlines():
        pod = json.loads(line)["object"]
        events.setdefault(pod["metadata"]["name"], []).append(pod)
    for name, pods in events.items():
        phases = [phase for phase, _ in groupby(pod["status"]["phase"] for pod in pods)]
        assert phases == sorted(set(phases), key=["Pending", "Running", STORIES[name][1]].index), name
    return {name: facts(pods[-1]) for name, pods in events.items()}


def facts(pod: Obj) -> Obj:
    status = pod["status"]
    compared = CONDITIONS if pod["spec"].get("nodeName") else CONDITIONS[:1]
    conditions = [one for one in status.get("conditions", ()) if one["type"] in compared]
    return {
        "phase": status["phase"],
        "has": sorted((status.keys() | pod["metadata"].keys()) & {"podIP", "podIPs", "startTime", "ownerReferences"}),
        **{one["type"]: one["status"] == "True" or one["reason"] for one in conditions},
        **{
            one["name"]: of_container(one)
            for key in ("initContainerStatuses", "containerStatuses")
            for one in status.get(key, ())
        },
    }


def of_container(status: Obj) -> Obj:
    states = {
        f"{when}.{name}": (state.get("reason"), state.get("exitCode"), sorted(state.keys() - {"message"}))
        for when in ("state", "lastState")
        for name, state in status[when].items()
    }
    said = [status[when].get("terminated", {}).get("message") for when in ("state", "lastState")]
    return (
        states
        | {"said": said}
        | {name: status[name] for name in ("ready", "started", "restartCount")}
        | {"id": "containerID" in status}
    )


def test_a_watch_reports_the_same_of_each_pod(cluster: Kubernetes, veil: Kubectl, tmp_path: Path) -> None:
    usual = {"restartPolicy": "Never", "terminationGracePeriodSeconds": 1, "serviceAccountName": "stories"}
    pods = [
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": usual | one} for name, (one, _) in STORIES.items()
    ]
    (manifest := tmp_path / "pods.json").write_text("\n".join(map(json.dumps, pods)))
    versions = [(kubectl, begin(kubectl, manifest)) for kubectl in (cluster.kubectl, veil)]
    deadline_s, phases = time.monotonic() + PATIENCE_S, {name: phase for name, (_, phase) in STORIES.items()}
    try:
        while True:
            theirs, ours = (watched(*side) for side in versions)
            reached = {name: one["phase"] for name, one in theirs.items()}
            if (ours, reached) == (theirs, phases) or time.monotonic() > deadline_s:
                break
        differing = {name: {"ours": ours.get(name), "theirs": one} for name, one in theirs.items() if ours.get(name) != one}
        assert (ours, reached) == (theirs, phases), json.dumps(differing)
    finally:
        cluster.kubectl("delete", "namespace", NAMESPACE, "--wait=false")
