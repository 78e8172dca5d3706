"""A whole cluster for the session: three nodes on this machine, driven from the outside as a user would."""

import shutil
import tempfile
from collections.abc import Callable, Generator, Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import Cluster, chosen_runtime

UP_TIMEOUT_S = 180.0
FAILED = pytest.StashKey[bool]()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    item.stash[FAILED] = item.stash.get(FAILED, False) or report.failed
    return report


@pytest.fixture(autouse=True)
def _one_failure_is_one(request: pytest.FixtureRequest) -> Iterator[None]:
    """Later tests do not fail for what a failed one left on the shared cluster, and its own report shows how that was."""
    began = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    yield
    if request.node.stash.get(FAILED, False) and "cluster" in request.fixturenames:
        shared: Cluster = request.getfixturevalue("cluster")
        print(shared.explained())
        shared.clear(began)


@pytest.fixture(scope="session")
def cluster() -> Iterator[Cluster]:
    """A cluster that all tests share; taken down at the end, whatever happened."""
    directory = Path(tempfile.mkdtemp(prefix="veil-e2e-")) / "c"
    running = Cluster(directory, chosen_runtime())
    try:
        running.veil(
            "dev",
            "up",
            "--nodes",
            "3",
            "--runtime",
            running.runtime,
            "--capture",
            "--dir",
            str(directory),
            timeout_s=UP_TIMEOUT_S,
        )
        yield running
    finally:
        done = running.veil("dev", "down", "--dir", str(directory), check=False)
        shutil.rmtree(directory.parent, ignore_errors=True)
        assert done.returncode == 0, done.stderr


@pytest.fixture
def manifest(tmp_path: Path) -> Callable[..., Path]:
    """Writes a Workload manifest with distinctive figures."""

    def write(name: str, *, replicas: int = 1, cpu: str = "50m", memory: str = "32Mi", extra: str = "") -> Path:
        path = tmp_path / f"{name}.yaml"
        path.write_text(
            f"""\
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata:
  name: {name}
spec:
  replicas: {replicas}
{extra}
  template:
    terminationGracePeriodSeconds: 2
    containers:
      - name: main
        image: veil.dev/busybox:1
        command: ["/bin/sh", "-c", "trap 'exit 0' TERM; echo started $VEIL_INSTANCE; while true; do sleep 0.2; done"]
        resources:
          requests:
            cpu: {cpu}
            memory: {memory}
"""
        )
        return path

    return write
