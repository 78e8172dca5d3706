"""Images that the registry does not allow run nowhere, and one that a tenant loads at its own node runs on others."""

import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.image_archives import layer_with, write_archive
from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.images import manifest_of
from tests.e2e.cluster.names import HOME
from tests.unit.docs.pages import DOCS
from tests.waiting import eventually
from veil.host.runtime.images.busybox import busybox_layer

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


@pytest.mark.founded
def test_the_page_on_running_without_a_registry(cluster: Cluster, tmp_path: Path) -> None:
    if cluster.runtime != "containerd":
        pytest.skip("plain processes have no images")
    page, before = (DOCS / "how-to/run-without-a-registry.md").read_text(), cluster.all_containers()
    command = ["/bin/sh", "-c", "trap 'exit 0' TERM; cat /file; while true; do sleep 0.2; done"]
    write_archive(tmp_path / "app.tar", busybox_layer(), layer_with(b"okapi\n"), name="example.org/app:1", command=command)
    (tmp_path / "app.yaml").write_text(re.findall(r"```yaml\n(.*?)```", page, re.S)[0])
    for line, shown in re.findall(r"^\$ veil (.*)\n([^$`]*)", page, re.M):
        words = [str(tmp_path / word) if word.startswith("app.") else word for word in line.split()]
        said = cluster.veil(*words, *(["--dir", cluster.members[HOME]["directory"]] if words[0] == "image" else [])).stdout
        assert shown in re.sub(r"\d\.\dMi", "1.0Mi", re.sub(r"[0-9a-f]{64}", "…", said))
    (instance,) = [instance for instance in cluster.get("instances") if instance["spec"]["workload"] == "app"]
    assert instance["status"]["node"] != HOME
    eventually(lambda: "okapi" in cluster.veil("logs", instance["metadata"]["name"]).stdout, what="the image's file is shown")
    cluster.veil("delete", "deployment", "app")
    eventually(lambda: cluster.all_containers() == before, what="all containers are gone")
