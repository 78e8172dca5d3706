"""Pods and Jobs run in a pool's slot as true pods, and no other node learns of them."""

import asyncio
import json
from contextlib import aclosing
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE_S, Cluster
from tests.e2e.cluster.names import NAMESPACE, SECOND, THIRD
from tests.waiting import eventually
from veil.client.api import ApiClient
from veil.client.kinds import JOBS, PODS, Obj
from veil.client.kubeconfig import load

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]

WORK = {"name": "work", "persistentVolumeClaim": {"claimName": "pooled"}}
LABELS = {"app": "pooled"}
SET_UP = [
    {"kind": "Secret", "stringData": {"word": "sesame"}},
    {"kind": "PersistentVolumeClaim", "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "8Mi"}}}},
    {
        "apiVersion": "veil.dev/v1alpha1",
        "kind": "TaskPool",
        "spec": {"selector": "app=pooled", "slot": {"cpu": "100m", "memory": "128Mi"}, "volumes": [WORK]},
    },
]


def pod_spec(**scripts: str) -> Obj:
    common = {
        "image": "veil.dev/busybox:1",
        "env": [{"name": "WORD", "valueFrom": {"secretKeyRef": {"name": "pooled", "key": "word"}}}],
        "volumeMounts": [{"name": "work", "mountPath": "/work"}, {"name": "own", "mountPath": "/own"}],
    }
    containers = [{"name": name, "command": ["sh", "-c", script], **common} for name, script in scripts.items()]
    return {"restartPolicy": "Never", "containers": containers, "volumes": [WORK, {"name": "own", "emptyDir": {}}]}


async def until_ended(api: ApiClient, container: str) -> Obj:
    async with asyncio.timeout(4 * PATIENCE_S), aclosing(api.watch(PODS, NAMESPACE, labels="app=pooled")) as changes:
        async for change in changes:
            states = {one["name"]: one["state"] for one in change.object.get("status", {}).get("containerStatuses", ())}
            if "terminated" in states.get(container, ()) and not any("waiting" in one for one in states.values()):
                return change.object
    raise AssertionError("the watch has ended")


async def test_a_pod_and_a_job_share_a_slot_and_a_claim(cluster: Cluster, tmp_path: Path) -> None:
    if cluster.runtime == "process":
        pytest.skip("plain processes have no volumes")
    file = tmp_path / "pool.yaml"
    file.write_text("\n---\n".join(json.dumps({"apiVersion": "v1", "metadata": {"name": "pooled"}} | one) for one in SET_UP))
    cluster.veil("apply", "-f", str(file))
    async with ApiClient(load(cluster.directory / "kubeconfig")) as api:
        spec = pod_spec(main="echo $WORD > /work/word; echo result > /own/result", beside="sleep 600")
        pod = {"metadata": {"generateName": "pooled-", "labels": LABELS}, "spec": spec | {"terminationGracePeriodSeconds": 0}}
        name = (await api.create(PODS, pod, NAMESPACE))["metadata"]["name"]
        assert (await until_ended(api, "main"))["status"]["phase"] == "Running"
        assert cluster.veil("exec", name, "-c", "beside", "--", "cat", "/own/result").stdout == "result\n"

        template = {"metadata": {"labels": LABELS}, "spec": pod_spec(reader="cat /work/word")}
        await api.create(JOBS, {"metadata": {"name": "pooled-job"}, "spec": {"template": template}}, NAMESPACE)
        reader = (await until_ended(api, "reader"))["metadata"]["name"]
        cluster.veil("wait", "job/pooled-job", "--for", "condition=Complete")
        assert b"".join([piece async for piece in api.logs(PODS, reader, NAMESPACE, follow=True)]) == b"sesame\n"

        instances = [one for one in cluster.get("instances") if one["spec"]["workload"].startswith("pooled")]
        assert (len(instances), len({one["status"]["placement"]["leaf"] for one in instances})) == (3, 1)
        uid = cluster.get("workload", "pooled-job")["metadata"]["uid"]
        assert uid not in cluster.veil("get", "workloads", "-o", "json", at=SECOND).stdout
        await api.delete(JOBS, "pooled-job", NAMESPACE)
        await api.delete(PODS, name, NAMESPACE)
    cluster.veil("delete", "-f", str(file))
    eventually(lambda: not any("beside" in id for ids in cluster.all_containers().values() for id in ids), what="no container")
    eventually(lambda: "pooled" not in cluster.veil("get", "instances").stdout, what="the slot's end")


async def test_a_slot_leaves_an_organisation_that_is_taken_off_the_list(cluster: Cluster, tmp_path: Path) -> None:
    head, file = {"apiVersion": "veil.dev/v1alpha1"}, tmp_path / "listed.yaml"
    pool = head | {"kind": "TaskPool", "metadata": {"name": "listed", "namespace": "listed"}}
    pool |= {"spec": {"minSlots": 1, "slot": {"cpu": "100m", "memory": "128Mi"}}}
    task = {"restartPolicy": "Never", "containers": [{"name": "main", "image": "veil.dev/busybox:1", "command": ["true"]}]}

    def shown(workload: str) -> list[tuple[str, str]]:
        listed = json.loads(cluster.veil("get", "instances", "-n", "listed", "-o", "json").stdout)["items"]
        statuses = [instance.get("status", {}) for instance in listed if instance["spec"]["workload"] == workload]
        return [(status.get("node", ""), status.get("phase", "")) for status in statuses]

    for node in (SECOND, THIRD):
        listed = {"organisations": [cluster.node(node)["operator"]]}
        namespace = head | {"kind": "Namespace", "metadata": {"name": "listed"}, "spec": listed}
        file.write_text("\n---\n".join(map(json.dumps, (namespace, pool))))
        cluster.veil("apply", "-f", str(file))
        async with ApiClient(load(cluster.directory / "kubeconfig")) as api:
            await api.create(PODS, {"metadata": {"name": f"for-{node}"}, "spec": task}, "listed")
        eventually(lambda node=node: shown(f"for-{node}") == [(node, "Succeeded")], what=f"a task on {node}")
        assert shown("listed") == [(node, "Running")]
    cluster.veil("delete", "workloads", f"for-{SECOND}", f"for-{THIRD}", "listed", "-n", "listed")
    eventually(lambda: not shown("listed"), what="the slot's end")
    cluster.veil("delete", "namespace", "listed")
