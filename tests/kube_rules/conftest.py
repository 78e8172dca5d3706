"""One real API server for all tests."""

from collections.abc import Iterator

import pytest

from bench.kubernetes.cluster import api_server, unavailable
from bench.mesh.wires import wires
from tests.kube_rules.real_api import RealApi


@pytest.fixture(scope="session")
def api() -> Iterator[RealApi]:
    if why := unavailable():
        pytest.skip(why)
    with wires() as network, api_server(network) as cluster, cluster.control.wire.inside():
        real = RealApi(cluster)
        real.create("/api/v1/namespaces/default/serviceaccounts", {"metadata": {"name": "default"}})
        yield real
        real.close()
