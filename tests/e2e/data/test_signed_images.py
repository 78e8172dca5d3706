"""A cluster that trusts a signer runs what the real cosign has signed, and nothing else."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.names import IS_FOUNDED
from tests.e2e.cluster.permissions import Permission
from tests.e2e.manual.sessions import Session
from tests.integration.signatures.signing import ISSUER, SigningSite, signing_site
from tests.organisations.pages import DOCS, blocks
from tests.waiting import eventually
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE, build_busybox

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.permitted(Permission.LOCAL_REGISTRY), pytest.mark.lasting]
ANN = "ann@example.org"
PAGE = "how-to/run-only-signed-images.md"


@pytest.fixture
def site(cluster: Cluster, tmp_path: Path) -> Iterator[SigningSite]:
    """The cluster trusts Ann at this site's sigstore as `ci`, and then requires no signatures: a founded one after its notice."""
    if cluster.runtime != "containerd":
        pytest.skip("plain processes have no images")
    with signing_site(tmp_path) as one:
        (command,) = next(block for block in blocks(PAGE) if block.heading == "Trust an identity").commands()
        for option, value in {"--issuer": ISSUER, "--subject": ANN, "--trusted-root": str(one.trusted_root())}.items():
            command[command.index(option) + 1] = value
        cluster.govern(*command)
        try:
            eventually(lambda: all(signers(cluster, node) == ["ci"] for node in cluster.members), what="all nodes know Ann")
            yield one
        finally:
            cluster.govern("policy", "trust-signer", "ci", "--remove", "--any")
            left = ["ci"] if IS_FOUNDED else []
            eventually(lambda: all(signers(cluster, node) == left for node in cluster.members), what=f"the signers are {left}")


def signers(cluster: Cluster, node: str) -> list[str]:
    return [one["name"] for one in json.loads(cluster.veil("policy", "signers", "-o", "json", at=node).stdout)["signers"]]


def test_an_image_runs_once_its_signer_has_signed_it(
    cluster: Cluster, site: SigningSite, manifest: Callable[..., Path], tmp_path: Path
) -> None:
    build_busybox(archive := tmp_path / "busybox.tar")
    site.sign_as(digest := site.push(archive, "signed"), ANN, bundle=True)
    site.push(archive, "draft")
    before, path = cluster.all_containers(), manifest("signed")
    path.write_text(path.read_text().replace(BUSYBOX_IMAGE, site.image("signed")))
    cluster.veil("apply", "-f", str(path))
    cluster.veil("wait", "workload/signed", "--for=condition=Available", "--timeout", PATIENCE)
    Session(cluster, tmp_path, any_node=True).follow(
        (DOCS / PAGE).read_text(), {"registry.example.org/shop/web": f"{site.address}/a/b"}
    )
    assert f"signed by ci ({ANN} at {ISSUER}): it has no" in " ".join(cluster.veil("why", "workload/draft").stdout.split())
    assert f"/v2/a/b/referrers/{digest}" in site.asked
    assert sum(len(now - before[node]) for node, now in cluster.all_containers().items()) == 1
    cluster.veil("delete", "workload", "signed", "draft")
    eventually(lambda: cluster.all_containers() == before, what="all containers are gone")
