"""One founded cluster with its defaults, whose lenders have the image. VEIL_TEST_CLUSTER_DIR names one that runs, and stays."""

import os
from collections.abc import Iterator
from contextlib import nullcontext
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import UP_S, Cluster, new_cluster
from tests.guests.image import IMAGE, write_guests_image
from tests.guests.tenant import Tenant
from veil.cli.dev_cluster.layout import ORGANISATIONS


def pytest_itemcollected(item: pytest.Item) -> None:
    item.add_marker(pytest.mark.timeout(4 * UP_S))


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    kept = os.environ.get("VEIL_TEST_CLUSTER_DIR")
    with nullcontext(Cluster(Path(kept), "containerd")) if kept else new_cluster("--founded", "--chain", "anvil") as running:
        running.namespace, *lenders = ORGANISATIONS
        archive = tmp_path_factory.mktemp("image") / "guests.tar"
        write_guests_image(archive)
        for lender in lenders:
            running.veil(
                "image", "load", str(archive), "--name", IMAGE, "--dir", running.members[lender]["directory"], timeout_s=UP_S
            )
        archive.unlink()
        yield running


@pytest.fixture
def tenant(cluster: Cluster) -> Iterator[Tenant]:
    tenant = Tenant(cluster)
    yield tenant
    tenant.remove_all()
