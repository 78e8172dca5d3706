"""One cluster for all programs, and a namespace for each test."""

import subprocess
import tempfile
from collections.abc import Iterator
from itertools import count
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import ROOT, Cluster
from tests.organisations.pages import blocks
from tests.programs.desk import Desk
from veil.cluster.chain.events.logs import topic_of
from veil.model.wire.objects import KINDS, namespace_id

_NUMBERS = count(1)


@pytest.fixture(scope="session")
def cluster() -> Iterator[Cluster]:
    """Its nodes offer the directory `shared` beside the cluster's own, as a site offers its file server."""
    with tempfile.TemporaryDirectory(prefix="veil-programs-") as directory:
        made = Cluster(Path(directory, "c"), "containerd")
        where = "--dir", str(made.directory)
        (shared := Path(directory, "shared")).mkdir()
        try:
            made.veil("dev", "up", *where)
            made.veil("dev", "stop", *where)
            edit = blocks("how-to/run-a-pipeline.md")[0].lines_with("node.env").text
            edit = edit.replace("/srv/pipelines", str(shared)).replace("~/.veil/dev", str(made.directory))
            subprocess.run(["bash", "-c", edit], check=True)
            made.veil("dev", "start", *where)
            yield made
        finally:
            made.veil("dev", "down", *where)


@pytest.fixture
def desk(cluster: Cluster, tmp_path: Path) -> Iterator[Desk]:
    made = Desk(cluster, tmp_path, f"program-{next(_NUMBERS)}")
    yield made
    print(made.run("kubectl", "get", "pods,jobs"))
    made.run("kubectl", "delete", "taskpools", "--all")
    made.run("kubectl", "delete", "workloads", "--all")


@pytest.fixture(params=["placed", "pooled"])
def with_and_without_pool(request: pytest.FixtureRequest, cluster: Cluster, desk: Desk) -> Iterator[None]:
    """With the manual's pool, the chain never hears of a task."""
    if is_pooled := request.param == "pooled":
        pool = (ROOT / "manifests/pipeline/pool.yaml").read_text()
        (file := desk.home / "slots.yaml").write_text(pool.replace("/srv/pipelines", str(cluster.directory.with_name("shared"))))
        cluster.veil("apply", "-f", str(file), "-n", desk.namespace)
    yield
    lasting = desk.run("kubectl", "get", "taskpools,deployments", "-o", "name").split()
    tasks_on_chain = len(_workloads_on_chain(cluster, desk.namespace)) - len(lasting)
    assert tasks_on_chain == 0 if is_pooled else tasks_on_chain > 0, (tasks_on_chain, lasting)


def _workloads_on_chain(cluster: Cluster, namespace: str) -> set[bytes]:
    """Returns the ids of all workloads that the namespace has ever had. The chain does not have their names."""
    events = [[bytes.fromhex(topic[2:]) for topic in log["topics"]] for log in cluster.logs()]
    applied = [(topics[2], int.from_bytes(topics[3])) for topics in events if topics[0] == topic_of("ObjectApplied")]
    return {id for id, kind in applied if kind == KINDS["Workload"] and id.startswith(namespace_id(namespace))}
