"""A Pod with ``once`` lives and ends as on a node of Kubernetes."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import aclosing
from typing import Any

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE_S, Cluster
from tests.e2e.cluster.names import NAMESPACE
from veil.client.api import ApiClient
from veil.client.kinds import PODS, Obj
from veil.client.kubeconfig import load
from veil.client.requests import Call

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]

NAME = "k-" + "0" * 32
FIRST_RUN_FAILS = """
    test -e /left && echo stale
    touch /left
    mkdir /own/ran 2>/dev/null || { trap 'sleep 1; exit 0' TERM; httpd -p 127.0.0.9:80 -h /files; sleep 600 & wait; }
    echo -n broken; exit 3"""
TELLS = """
    echo $(hostname) $HOSTNAME $POD $(cat /files/a/.b /files/bin) $(stat -Lc %a /files/a/.b /files/bin) \
        $(touch /none/x || echo kept) $(cat /proc/sys/kernel/shm_rmid_forced /proc/sys/net/ipv4/tcp_fin_timeout) > /dev/said"""


def container(name: str, script: str, **more: Any) -> Obj:
    mounts = [{"name": one, "mountPath": f"/{one}"} for one in ("own", "files", "none")]
    return {"name": name, "image": "veil.dev/busybox:1", "command": ["sh", "-c", script], "volumeMounts": mounts, **more}


SPEC = {
    "once": True,
    "hostname": "inner",
    "terminationGracePeriodSeconds": 0,
    "securityContext": {
        "sysctls": [{"name": "kernel.shm_rmid_forced", "value": "1"}, {"name": "net.ipv4.tcp_fin_timeout", "value": "17"}]
    },
    "volumes": [
        {"name": "own", "emptyDir": {}},
        {"name": "none", "secret": {"files": {}}},
        {"name": "files", "secret": {"files": {"a/.b": "x"}, "binary": {"bin": "eQ=="}, "modes": {"bin": 0o555}}},
    ],
    "initContainers": [
        container(
            "tells",
            TELLS,
            terminationMessagePath="/dev/said",
            securityContext={"runAsUser": 1000},
            env=[{"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}, {"name": "1 !", "value": "odd"}],
        )
    ],
    "containers": [
        container(
            "main",
            FIRST_RUN_FAILS,
            terminationMessagePolicy="FallbackToLogsOnError",
            readinessProbe={"httpGet": {"host": "127.0.0.9", "port": 80, "path": "/bin"}, "periodSeconds": 1},
        )
    ],
}


def main_of(pod: Obj) -> Obj:
    return next(iter(pod["status"].get("containerStatuses", ())), {})


async def until(changes: AsyncIterator[Any], is_so: Callable[[Obj], object]) -> Obj:
    """Returns the Pod as soon as it is so, or is deleted."""
    async for change in changes:
        if change.type == "DELETED" or (change.type != "BOOKMARK" and is_so(change.object)):
            return dict(change.object)
    raise AssertionError("the watch has ended")


async def test_it_gets_its_fields_restarts_afresh_and_ends_in_the_time_that_its_deletion_gives(cluster: Cluster) -> None:
    if cluster.runtime == "process":
        pytest.skip("plain processes have no volumes")
    path = f"namespaces/{NAMESPACE}/pods/{NAME}"
    async with ApiClient(load(cluster.directory / "kubeconfig")) as api, asyncio.timeout(4 * PATIENCE_S):
        await api.create(PODS, {"metadata": {"name": NAME, "annotations": {"a": "b"}}, "spec": SPEC}, NAMESPACE)
        async with aclosing(api.watch(PODS, NAMESPACE, labels=f"veil.dev/workload={NAME}")) as changes:
            pod = await until(changes, lambda pod: main_of(pod).get("ready"))
            said = pod["status"]["initContainerStatuses"][0]["state"]["terminated"]["message"]
            assert said == f"inner inner {NAME} xy 644 555 kept 1 17\n"
            assert (main_of(pod)["restartCount"], main_of(pod)["lastState"]["terminated"]["message"]) == (1, "broken")
            assert b"stale" not in b"".join([piece async for piece in api.logs(PODS, NAME, NAMESPACE)])
            used = await api.send(Call(method="GET", path=f"/apis/metrics.k8s.io/v1beta1/{path}"))
            assert (used["metadata"]["name"], used["containers"][0]["name"]) == (NAME, "main")

            deleted = await api.send(Call(method="DELETE", path=f"/api/v1/{path}", query={"gracePeriodSeconds": "90"}))
            assert deleted["metadata"]["deletionGracePeriodSeconds"] == 90
            last = await until(changes, lambda pod: False)
    assert (last["metadata"]["uid"], last["status"]["phase"]) == (pod["metadata"]["uid"], "Succeeded")
    assert main_of(last)["state"]["terminated"]["exitCode"] == 0
