"""One cluster for all programs, and a namespace for each test."""

import re
import tempfile
from collections.abc import Iterator
from itertools import count
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import ROOT, Cluster
from tests.programs.desk import Desk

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
            for settings in made.directory.glob("nodes/*/node.env"):
                whole = re.sub(r"VEIL_CAPACITY_SHARE=.*\n", "", settings.read_text())  # engines ask for a core for each task
                settings.write_text(f"{whole}\nVEIL_HOST_PATHS={shared}\n")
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
    written = [data for log in cluster.logs() if desk.namespace.encode() in (data := bytes.fromhex(log["data"][2:]))]
    assert any(request.module.TASK_NAME in data for data in written) != is_pooled
