"""Dask's operator, installed by its own chart, runs workers on another organisation's machine."""

import json
from collections.abc import Iterator
from urllib.parse import urlsplit

import pytest

from bench.virtual_node.clusters import ClusterPair, is_ready
from bench.virtual_node.machines import HOSTS
from tests.kubernetes.stories.waiting import until
from tests.programs.images import PROGRAMS
from tests.virtual_node.programs import load_program
from veil.base.types import Obj
from veil.client.kinds import PODS

CHART = PROGRAMS / "dask-operator/dask_kubernetes/operator/deployment/helm/dask-kubernetes-operator"
CONTROLLER = "dask_kubernetes.operator.controller"
PART = 100_000

# Each worker makes one part, and adds up both: so it fetches the other part from the other worker.
# A part is an array, because Dask takes seconds to serialise a list number by number.
CLIENT = f"""
import json
from array import array
from distributed import Client

with Client("tcp://localhost:8786", timeout=120) as client:
    client.wait_for_workers(2, timeout=180)
    workers = sorted(client.nthreads())
    parts = [client.submit(array, "q", range(at * {PART}, (at + 1) * {PART}), workers=[one]) for at, one in enumerate(workers)]
    sums = {{one: client.submit(lambda a, b: sum(a + b), *parts, workers=[one], pure=False).result(90) for one in workers}}
    fetched = client.run(lambda dask_worker: [one["who"] for one in dask_worker.transfer_incoming_log])
print(json.dumps([sums, fetched]))
"""


@pytest.fixture
def image(clusters: ClusterPair, namespace: str) -> Iterator[str]:
    """The operator runs in it, on the real node."""
    modules = f"{CONTROLLER}, kopf.cli, dask.cli, distributed.cli.dask_worker, distributed.cli.dask_scheduler"
    image = load_program(clusters, "dask-operator", modules, Entrypoint=["kopf", "run", "-m", CONTROLLER])
    name, tag = image.split(":")
    helm = "helm", f"--namespace={namespace}"
    values = f"--set-string=image.name={name},image.tag={tag}", "--set=securityContext.readOnlyRootFilesystem=false"
    clusters.run(*helm, "install", namespace, str(CHART), *values)
    yield image
    clusters.kubectl("delete", "daskclusters,daskworkergroups", "--all", f"--namespace={namespace}")
    clusters.run(*helm, "uninstall", namespace)


def dask_cluster(image: str) -> Obj:
    def running(role: str, *options: str) -> Obj:
        return {"containers": [{"name": role, "image": image, "command": ["dask", role, "--no-dashboard", *options]}]}

    service = {
        "selector": {"dask.org/cluster-name": "sums", "dask.org/component": "scheduler"},
        "type": "ClusterIP",
        "ports": [{"name": "tcp-comm", "port": 8786}],
    }
    worker = running("worker", "--name=$(DASK_WORKER_NAME)", "--nthreads=1") | {"runtimeClassName": "veil"}
    spec = {"scheduler": {"spec": running("scheduler"), "service": service}, "worker": {"replicas": 2, "spec": worker}}
    return {"apiVersion": "kubernetes.dask.org/v1", "kind": "DaskCluster", "metadata": {"name": "sums"}, "spec": spec}


def test_workers_of_another_organisation_compute_a_sum(clusters: ClusterPair, namespace: str, image: str) -> None:
    def pods(role: str) -> list[Obj]:
        with clusters.api() as api:
            return list(api.list(PODS, namespace, labels=f"dask.org/component={role}")["items"])

    clusters.apply(namespace, dask_cluster(image))
    until("the scheduler and two workers run", lambda: sum(map(is_ready, pods("scheduler") + pods("worker"))) == 3)
    workers = pods("worker")
    assert all(clusters.host_of(pod) in HOSTS for pod in workers)

    said = clusters.kubectl("exec", f"--namespace={namespace}", "deployment/sums-scheduler", "--", "python", "-c", CLIENT)
    sums, fetched = json.loads(said)
    first, second = sums
    assert sums[first] == sums[second] == sum(range(2 * PART))
    assert fetched == {first: [second], second: [first]}
    assert {urlsplit(worker).hostname for worker in sums} == {pod["status"]["podIP"] for pod in workers}

    clusters.kubectl("delete", "daskcluster", "sums", f"--namespace={namespace}")
    until("the workers are gone on both sides", lambda: not pods("worker") and not any(map(clusters.host_of, workers)))
