"""One real cluster for the tests of single parts, and a namespace of it for each test."""

import itertools
from collections.abc import AsyncIterator, Iterator

import pytest

from bench.kubernetes.cluster import Kubernetes, kubernetes, unavailable
from bench.mesh.wires import wires
from tests.kubernetes.given import GivenNamespace, give_namespace, make_priority_classes
from veil.features.kubernetes_member.namespace import KubernetesNamespace

TEST_DEADLINE_S = 900
_NUMBERS = itertools.count(1)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if "cluster" in getattr(item, "fixturenames", ()) and item.path.parent.name == "kubernetes":
            item.add_marker(pytest.mark.timeout(TEST_DEADLINE_S))


@pytest.fixture(scope="session")
def cluster() -> Iterator[Kubernetes]:
    if why := unavailable():
        pytest.skip(why)
    with wires() as network, kubernetes(network) as made:
        make_priority_classes(made)
        yield made


@pytest.fixture
def given(cluster: Kubernetes) -> Iterator[GivenNamespace]:
    """The test runs on the control plane's wire, from where it reaches the API server and every pod."""
    name = f"member-{next(_NUMBERS)}"
    with cluster.control.wire.inside():
        yield give_namespace(cluster, name)
    cluster.kubectl("delete", "namespace", name, "--wait=false")


@pytest.fixture
async def namespace(given: GivenNamespace) -> AsyncIterator[KubernetesNamespace]:
    made = KubernetesNamespace(given.config)
    yield made
    await made.close()
