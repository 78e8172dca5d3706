"""A cluster that is stopped, or loses its power, comes back with what it ran; nothing of it runs in between."""

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.e2e.cluster.chain_state import freeze_chain
from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.machine import cut_power, processes_of
from tests.e2e.cluster.names import SECOND
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.own_node]

SPREAD = "  placement:\n    policy: Spread"


@contextmanager
def workload(cluster: Cluster, manifest: Path, name: str) -> Iterator[None]:
    cluster.veil("apply", "-f", str(manifest))
    cluster.veil("wait", f"workload/{name}", "--for=condition=Available", "--timeout", PATIENCE)
    yield
    cluster.veil("delete", "workload", name)
    eventually(lambda: not any(cluster.all_containers().values()), timeout_s=60, what="no container left")


def start(cluster: Cluster) -> str:
    return cluster.dev("start").stderr


def comes_back(cluster: Cluster, before: dict[str, set[str]], address: str) -> None:
    """The same replicas run on the same nodes, each once."""
    eventually(lambda: cluster.all_containers() == before, timeout_s=60, what=f"{before}, not {cluster.all_containers()}")
    assert cluster.status()["chain"]["rpc"] == address
    assert "runs already" in start(cluster).replace("\n", " ")
    assert cluster.all_containers() == before


def test_a_stopped_cluster_comes_back(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    with workload(cluster, manifest("resting", replicas=3, extra=SPREAD), "resting"):
        before, address = cluster.all_containers(), cluster.status()["chain"]["rpc"]
        cluster.dev("stop")
        assert not processes_of(cluster.directory)
        assert str(cluster.directory) not in Path("/proc/self/mountinfo").read_text()
        status = cluster.status()
        assert (status["chain"]["pid"], [node["pids"] for node in status["nodes"]]) == (None, [{}, {}, {}])
        assert "stopped already" in cluster.dev("stop").stderr.replace("\n", " ")
        start(cluster)
        comes_back(cluster, before, address)


def test_a_cluster_comes_back_from_a_power_cut(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    with workload(cluster, manifest("lit", replicas=3, extra=SPREAD), "lit"):
        before, address = cluster.all_containers(), cluster.status()["chain"]["rpc"]
        if cluster.chain["kind"] == "anvil":
            freeze_chain(cluster.directory)
        cut_power(cluster.directory)
        said = cluster.dev("start", SECOND, "-o", "json")
        assert ["node" in node["pids"] for node in json.loads(said.stdout)["nodes"]] == [False, True, False]
        start(cluster)
        comes_back(cluster, before, address)
