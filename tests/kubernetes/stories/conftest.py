"""The stories share their grounds, and run in the order of their files' names. Each also runs alone."""

import shutil
from collections.abc import Generator, Iterator
from pathlib import Path

import pytest

from bench.kubernetes.cluster import unavailable
from bench.kubernetes.enforcement import unenforceable
from tests.kubernetes.stories import grounds as made
from tests.kubernetes.stories.member import NAME, ClusterOperator
from tests.kubernetes.stories.tenant import Tenant
from tests.kubernetes.stories.waiting import until
from veil.features.kubernetes_member.marks import PodRole

STORY_DEADLINE_S = 1800
"""The first one also builds the image and both clusters."""


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if item.path.parent == Path(__file__).parent:
            item.add_marker(pytest.mark.timeout(STORY_DEADLINE_S))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Function) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed and isinstance(grounds := item.funcargs.get("grounds"), made.Grounds):
        report.sections.append(("the cluster", ClusterOperator(grounds).report()))
        report.sections.append(("veil why", Tenant(grounds).look_around()))
    return report


@pytest.fixture(scope="package")
def grounds() -> Iterator[made.Grounds]:
    if made.KEPT:
        yield made.KEPT[0]
        return
    if why := unavailable() or unenforceable():
        pytest.skip(why)
    if not (made.HELM and shutil.which("buildah") and shutil.which("tcpdump")):
        pytest.skip("needs Helm, buildah and tcpdump: `make test-kubernetes` installs them")
    with made.grounds() as fresh:
        yield fresh


@pytest.fixture
def joined(grounds: made.Grounds) -> ClusterOperator:
    """The cluster is a member."""
    operator = ClusterOperator(grounds)
    if not grounds.peer:
        operator.join()
    until(f"{NAME} is Active", lambda: Tenant(grounds).node(NAME).get("phase") == "Active")
    return operator


@pytest.fixture
def member(joined: ClusterOperator) -> ClusterOperator:
    """The cluster is a member that has room, and accepts strangers' work."""
    joined.enforce_policies()
    until("placeholders hold room", joined.held_milli)
    until("doctor finds nothing", lambda: joined.veil("doctor").code == 0)
    return joined


@pytest.fixture
def tenant(grounds: made.Grounds, joined: ClusterOperator) -> Iterator[Tenant]:
    """Its workloads go with the story."""
    one = Tenant(grounds)
    yield one
    one.look_around()
    one.delete_all()
    until("no pod of an Instance is left", lambda: not joined.pods(PodRole.INSTANCE))
