"""The tutorial, typed as it stands."""

import asyncio
import sys
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE_S, ROOT, Cluster
from tests.organisations.reader import Reader
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]


@pytest.fixture
def reader(cluster: Cluster, tmp_path: Path) -> Reader:
    """Somebody whose cluster it is, in a checkout."""
    (tmp_path / ".veil").mkdir()
    (tmp_path / ".veil" / "dev").symlink_to(cluster.directory)
    (tmp_path / ".veil" / "config").symlink_to(cluster.directory / "kubeconfig")
    (tmp_path / "manifests").symlink_to(ROOT / "manifests")
    return Reader(tmp_path, Path(sys.executable).parent)


def test_the_tutorial(cluster: Cluster, reader: Reader) -> None:
    asyncio.run(_tutorial(reader))
    eventually(lambda: not any(cluster.all_containers().values()), timeout_s=60, what="no container left")


async def _tutorial(reader: Reader) -> None:
    page = "tutorial.md"
    await reader.follow(page, "1. Start")
    said = await reader.follow(page, "2. Run a workload")
    assert "node-2" in said
    assert "instance.veil.dev/spread-" in said, "kubectl lists the instances"
    await reader.follow(page, "3. Ask why", line="apply")
    await reader.follow(page, "3. Ask why", line="wait")
    async with asyncio.timeout(PATIENCE_S):
        while "none-fits" not in await reader.follow(page, "3. Ask why", line="why"):
            await asyncio.sleep(1)
    await reader.follow(page, "3. Ask why", line="delete")
    await reader.follow(page, "4. Change it")
    assert "node/node-2 drained" in await reader.follow(page, "5. Take a node")
    await reader.follow(page, "7. Clean up")
