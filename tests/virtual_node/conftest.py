"""One Kubernetes and one Veil for all tests, and a namespace for each."""

from collections.abc import Generator, Iterator
from pathlib import Path

import pytest

from bench.virtual_node.clusters import ClusterPair, cluster_pair, unavailable

TEST_DEADLINE_S = 1800
"""The first test also starts both clusters."""


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if item.path.parent == Path(__file__).parent:
            item.add_marker(pytest.mark.timeout(TEST_DEADLINE_S))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Function) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed and isinstance(pair := (item.funcargs or {}).get("pair"), ClusterPair):
        report.sections.append(("the clusters", pair.report()))
    return report


@pytest.fixture(scope="session")
def pair() -> Iterator[ClusterPair]:
    """Both clusters, with or without the chart."""
    if why := unavailable():
        pytest.skip(why)
    with cluster_pair() as made:
        yield made


@pytest.fixture
def clusters(pair: ClusterPair) -> ClusterPair:
    """The chart is installed with the usual values, whatever the last test did to it."""
    if pair.installed() != pair.values():
        pair.install()
    return pair


@pytest.fixture
def namespace(pair: ClusterPair) -> Iterator[str]:
    """The usual values open it."""
    with pair.namespace() as name:
        yield name
