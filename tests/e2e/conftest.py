"""A whole cluster for the session: three nodes on this machine, driven from the outside as a user would.

VEIL_TEST_CLUSTER names its kind. In a founded one a test is a guest on the other organisations' machines, with their defaults,
unless it has the mark `own_node` or `permitted`. VEIL_TEST_CLUSTER_DIR names a cluster that runs already, and stays.
"""

import os
from collections.abc import Callable, Generator, Iterator
from contextlib import nullcontext
from datetime import UTC, datetime
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import Cluster, chosen_runtime, new_cluster
from tests.e2e.cluster.names import IS_FOUNDED, NAMESPACE, UP_OPTIONS
from tests.e2e.cluster.own_node import set_own_node
from tests.e2e.cluster.permissions import permit

TURNS = {"first": -1, "permitted": 1, "lasting": 2}
FAILED = pytest.StashKey[bool]()


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Permissions stay, so the tests that need none come first. Together they have to stay within the hourly limit."""
    items.sort(key=lambda item: sum(turn for mark, turn in TURNS.items() if item.get_closest_marker(mark)))


def pytest_runtest_setup(item: pytest.Item) -> None:
    if item.get_closest_marker(other := "plain" if IS_FOUNDED else "founded"):
        pytest.skip(f"it needs VEIL_TEST_CLUSTER={other}")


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
        shared.veil("dev", "start", "--dir", str(shared.directory), check=False)
        print(shared.explained())
        shared.clear(began)


@pytest.fixture(scope="session")
def cluster() -> Iterator[Cluster]:
    """A cluster that all tests share; taken down at the end, whatever happened."""
    kept = os.environ.get("VEIL_TEST_CLUSTER_DIR")
    with nullcontext(Cluster(Path(kept), chosen_runtime())) if kept else new_cluster("--capture", *UP_OPTIONS) as running:
        if kept:  # the end of a run also ends the processes that its tests have restarted
            running.dev("start")
        running.namespace = NAMESPACE
        yield running


@pytest.fixture(autouse=True, scope="module")
def _as_the_module_is_marked(request: pytest.FixtureRequest) -> None:
    """Comes before the module's own fixtures."""
    tests = [item for item in request.session.items if isinstance(item, pytest.Function) and item.module is request.module]
    if any("cluster" in test.fixturenames for test in tests):
        _follow_marks(request)


@pytest.fixture(autouse=True)
def _as_the_test_is_marked(request: pytest.FixtureRequest) -> None:
    if "cluster" in request.fixturenames:
        _follow_marks(request)


def _follow_marks(request: pytest.FixtureRequest) -> None:
    """One restart gives the permissions of all selected tests. A test that runs alone gets only its own."""
    shared: Cluster = request.getfixturevalue("cluster")
    if request.node.get_closest_marker("permitted"):
        marks = [mark for item in request.session.items for mark in item.iter_markers("permitted")]
        temporary = request.getfixturevalue("tmp_path_factory").getbasetemp()
        permit(shared, {permission for mark in marks for permission in mark.args}, temporary)
    if IS_FOUNDED:
        set_own_node(shared, is_open=request.node.get_closest_marker("own_node") is not None)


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
