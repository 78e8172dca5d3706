"""Images that the registry does not allow run nowhere, as the runtimes say."""

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.images import manifest_of
from tests.waiting import eventually

pytestmark = pytest.mark.e2e
BUSYBOX = "veil.dev/busybox:1"
OTHER = "sha256:" + "77" * 32


@pytest.fixture
def allow(cluster: Cluster) -> Iterator[Callable[..., Any]]:
    """Yields `veil policy allow-image`; every image is allowed again afterwards."""
    if cluster.runtime != "containerd":
        pytest.skip("plain processes have no images")
    yield lambda *arguments: cluster.govern("policy", "allow-image", *arguments)
    cluster.govern("policy", "allow-image", "--any")


def test_an_image_that_the_registry_does_not_allow_runs_nowhere(
    cluster: Cluster, manifest: Callable[..., Path], allow: Callable[..., Any]
) -> None:
    before = cluster.all_containers()
    allow(OTHER)
    cluster.veil("apply", "-f", str(manifest("refused", replicas=3)))

    def refusals() -> set[tuple[str, str]]:
        found = [one["status"] for one in cluster.get("instances") if one["spec"]["workload"] == "refused"]
        return {(one.get("node", ""), one.get("reason", "")) for one in found}

    told = eventually(
        lambda: (seen := refusals()) and {reason for _, reason in seen} == {"ImageNotAllowed"} and seen,
        timeout_s=60,
        what="every replica is refused",
    )
    assert all(node for node, _ in told), "it was placed: nodes refuse it, each by the list that it fetched"
    assert cluster.all_containers() == before
    assert "allow-image" in cluster.veil("why", "workload/refused").stdout
    allow(manifest_of(cluster, BUSYBOX))
    cluster.veil("wait", "workload/refused", "--for=condition=Available", "--timeout", PATIENCE)
    cluster.veil("delete", "workload", "refused")
    eventually(lambda: cluster.all_containers() == before, what="all containers are gone")
