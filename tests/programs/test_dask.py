"""Dask's workers on two nodes announce their addresses and random ports, and fetch results from each other there."""

import json
from urllib.parse import urlsplit

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.programs import images
from tests.programs.desk import Desk

pytestmark = pytest.mark.timeout(900)

IMAGE = "example.org/dask:1"
PART_BYTES = 16 << 20

CLIENT = f"""
import json, os, zlib
from distributed import Client

with Client("tcp://localhost:8786", timeout=120) as client:
    client.wait_for_workers(2, timeout=180)
    workers = sorted(client.nthreads())
    parts = [client.submit(os.urandom, {PART_BYTES}, workers=[one], pure=False) for one in workers]
    sums = [client.gather(client.map(zlib.crc32, parts, workers=[one], pure=False)) for one in workers]
    fetched = client.run(lambda dask_worker: {{one["who"]: one["total"] for one in dask_worker.transfer_incoming_log}})
print("RESULT", json.dumps([sums, fetched]))
"""


def start(desk: Desk, name: str, node: str, *words: str) -> None:
    place = json.dumps({"spec": {"nodeSelector": {"kubernetes.io/hostname": node}}})
    desk.run("kubectl", "run", name, "--image", IMAGE, "--overrides", place, "--command", "--", "dask", *words)


def test_workers_on_two_nodes_exchange_data(cluster: Cluster, desk: Desk) -> None:
    images.load_python(cluster, IMAGE, images.PROGRAMS / "dask")
    start(desk, "scheduler", "node-1", "scheduler", "--no-dashboard")
    desk.run("kubectl", "expose", "pod", "scheduler", "--name", "dask", "--port", "8786")
    for node in ("node-2", "node-3"):
        start(desk, f"worker-{node}", node, "worker", "tcp://dask:8786", "--nthreads", "1", "--no-dashboard")
    desk.run("kubectl", "wait", "pods", "--all", "--for=condition=Ready", "--timeout", PATIENCE)

    said = desk.run("kubectl", "exec", "scheduler", "--", "python", "-c", CLIENT)
    sums, fetched = json.loads(said.partition("RESULT ")[2].splitlines()[0])
    first, second = fetched
    assert sums[0] == sums[1]
    assert min(fetched[first][second], fetched[second][first]) >= PART_BYTES
    pods = json.loads(desk.run("kubectl", "get", "pods", "-o", "json"))["items"]
    nodes = {pod["status"]["podIP"]: pod["spec"]["nodeName"] for pod in pods}
    assert {nodes[urlsplit(worker).hostname] for worker in fetched} == {"node-2", "node-3"}
