"""Pods run on the virtual node as on any other."""

import base64
import re
import subprocess
import urllib.request

import pytest

from bench.virtual_node.clusters import NODE, STAY, ClusterPair, a_pod
from tests.kubernetes.stories.waiting import until
from tests.virtual_node.looks import events_of, remote_of, with_main
from veil.base.types import Obj
from veil.client.kinds import CORE_CLAIMS, PODS, WORKLOADS
from veil.errors import NodeUnavailable


def core(kind: str, name: str, **parts: object) -> Obj:
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **parts}


def test_a_pod_finds_what_it_finds_on_a_real_node(clusters: ClusterPair, namespace: str) -> None:
    script = """cat /work/first /files/deep/text /files/label; md5sum /files/bytes; stat -Lc %a /files/bytes /files/label
        hostname; hostname -f; env | grep -E '^(T_|WEB_|KUBERNETES_)' | sort; echo '$(T_WORD) $$(T_WORD) $$ $(NONE)'"""
    sources = [
        {"configMap": {"name": "texts", "items": [{"key": "WORD", "path": "deep/text"}]}},
        {"secret": {"name": "keys", "items": [{"key": "bytes", "path": "bytes", "mode": 0o400}]}},
        {"downwardAPI": {"items": [{"path": "label", "fieldRef": {"fieldPath": "metadata.namespace"}}]}},
    ]
    volumes = [{"name": "work", "emptyDir": {}}, {"name": "files", "projected": {"sources": sources}}]
    mounts = [{"name": "work", "mountPath": "/work"}, {"name": "files", "mountPath": "/files"}]
    variables = [
        {"name": "T_KEY", "valueFrom": {"secretKeyRef": {"name": "keys", "key": "word"}}},
        {"name": "T_MIB", "valueFrom": {"resourceFieldRef": {"resource": "limits.memory", "divisor": "1Mi"}}},
        {"name": "T_BOTH", "value": "$(T_KEY)+$(T_MIB)"},
    ]
    first = a_pod("", "echo first > /work/first")["spec"]["containers"][0] | {"name": "first", "volumeMounts": mounts}
    main = {"env": variables, "envFrom": [{"prefix": "T_", "configMapRef": {"name": "texts"}}], "volumeMounts": mounts}
    clusters.apply(
        namespace,
        core("ConfigMap", "texts", data={"WORD": "grüß $(HOSTNAME)"}),
        core("Secret", "keys", stringData={"word": "pa$$word"}, data={"bytes": base64.b64encode(bytes(range(256))).decode()}),
        core("Service", "web", spec={"ports": [{"name": "http", "port": 80}]}),
    )
    logs = {}
    for name in ("remote", "real"):
        pod = a_pod(
            name,
            script,
            on_veil=name == "remote",
            restartPolicy="Never",
            hostname="same",
            subdomain="all",
            volumes=volumes,
            initContainers=[first],
        )
        clusters.apply(namespace, with_main(pod, **main, resources={"limits": {"memory": "0.1Gi"}}))
        clusters.wait_pod(namespace, name, "Succeeded")
        logs[name] = clusters.kubectl("logs", "-n", namespace, name)
    assert logs["remote"] == logs["real"]
    assert "T_BOTH=pa$$word+103" in logs["remote"]


def test_kubectl_reaches_into_a_pod(clusters: ClusterPair, namespace: str) -> None:
    pod = a_pod("web", f"mkdir /www; echo page > /www/index.html; httpd -p 8080 -h /www; echo serving; {STAY}")
    clusters.apply(namespace, with_main(pod, readinessProbe={"httpGet": {"port": 8080}, "periodSeconds": 1}))
    assert clusters.host_of(clusters.wait_pod(namespace, "web")) == "partner"
    assert clusters.kubectl("logs", "-n", namespace, "web") == "serving\n"
    assert clusters.kubectl("exec", "-i", "-n", namespace, "web", "--", "cat", stdin="line\n" * 50_000) == "line\n" * 50_000
    with pytest.raises(NodeUnavailable, match="ended with 7"):
        clusters.kubectl("exec", "-n", namespace, "web", "--", "sh", "-c", "exit 7")
    command = ["kubectl", "port-forward", "-n", namespace, "web", ":8080"]
    with clusters.inside(), subprocess.Popen(command, env=clusters.environment, stdout=subprocess.PIPE, text=True) as forward:
        try:
            assert forward.stdout is not None
            with urllib.request.urlopen(f"http://{forward.stdout.readline().split()[2]}/", timeout=60) as answer:
                assert answer.read() == b"page\n"
        finally:
            forward.kill()
    metrics = clusters.kubectl("get", f"--raw=/api/v1/nodes/{NODE}/proxy/metrics/resource")
    assert re.search(rf'memory_working_set_bytes{{container="main",namespace="{namespace}",pod="web"}} [1-9]', metrics)


def test_a_deleted_pod_gets_the_grace_period_of_its_deletion(clusters: ClusterPair, namespace: str) -> None:
    pod = a_pod("slow", "trap 'sleep 8; exit 5' TERM; echo trapped; sleep 3600 & wait", terminationGracePeriodSeconds=1)
    pod["metadata"]["finalizers"] = ["example.org/kept"]
    clusters.apply(namespace, pod)
    until("it has its trap", lambda: clusters.kubectl("logs", "-n", namespace, "slow"))
    clusters.kubectl("delete", "pod", "-n", namespace, "slow", "--grace-period=120", "--wait=false")
    ended = clusters.wait_pod(namespace, "slow", "Failed")
    clusters.kubectl("patch", "pod", "-n", namespace, "slow", "--type=merge", '--patch={"metadata": {"finalizers": null}}')
    assert ended["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"] == 5
    assert remote_of(clusters, ended) is None
    until("nothing is left", lambda: not clusters.kubectl("get", "pods", "-n", namespace, "-o", "name"))


def test_a_short_pod_runs_in_the_pool(clusters: ClusterPair, namespace: str) -> None:
    clusters.apply(namespace, a_pod("short", "echo -n why > /dev/termination-log; exit 3", restartPolicy="Never"))
    pod = clusters.wait_pod(namespace, "short", "Failed")
    end, task = pod["status"]["containerStatuses"][0]["state"]["terminated"], remote_of(clusters, pod, WORKLOADS)
    assert (end["exitCode"], end["message"]) == (3, "why")
    assert task is not None
    assert {"taskPool", "ended"} <= task["status"].keys()


def test_a_claim_outlives_its_pod_and_ends_with_its_deletion(clusters: ClusterPair, namespace: str) -> None:
    spec = {"storageClassName": "veil", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "10Mi"}}}
    clusters.apply(namespace, core("PersistentVolumeClaim", "home", spec=spec))
    volumes = [{"name": "home", "persistentVolumeClaim": {"claimName": "home"}}]
    for name, expected in (("one", "one\n"), ("two", "one\ntwo\n")):
        pod = a_pod(name, "hostname >> /home/names; cat /home/names", restartPolicy="Never", volumes=volumes)
        clusters.apply(namespace, with_main(pod, volumeMounts=[{"name": "home", "mountPath": "/home"}]))
        clusters.wait_pod(namespace, name, "Succeeded")
        assert clusters.kubectl("logs", "-n", namespace, name) == expected
        clusters.kubectl("delete", "pod", "-n", namespace, name)
    claim = clusters.find(CORE_CLAIMS, "home", namespace)
    assert claim is not None
    assert remote_of(clusters, claim, CORE_CLAIMS)
    clusters.kubectl("delete", "pvc", "-n", namespace, "home")
    until("its volume is gone", lambda: claim["spec"]["volumeName"] not in clusters.kubectl("get", "pv", "-o", "name"))
    until("Veil's claim is gone", lambda: not remote_of(clusters, claim, CORE_CLAIMS))


def test_a_pod_that_cannot_run_is_pending_and_says_why(clusters: ClusterPair, namespace: str) -> None:
    pods = {
        "hostPath": a_pod("path", volumes=[{"name": "root", "hostPath": {"path": "/"}}]),
        "SYS_ADMIN": with_main(a_pod("mighty"), securityContext={"capabilities": {"add": ["SYS_ADMIN"]}}),
        "NoHost": with_main(a_pod("huge"), resources={"requests": {"memory": "30Gi"}}),
        'secret "late" not found': with_main(a_pod("early"), envFrom=[{"secretRef": {"name": "late"}}]),
    }
    clusters.apply(namespace, *pods.values())
    until("each has its Event", lambda: all(words in events_of(clusters, namespace, pod) for words, pod in pods.items()))
    found = (clusters.find(PODS, pod["metadata"]["name"], namespace) for pod in pods.values())
    assert [pod and pod["status"]["phase"] for pod in found] == ["Pending"] * len(pods)
    clusters.apply(namespace, core("Secret", "late"))
    clusters.wait_pod(namespace, "early")
