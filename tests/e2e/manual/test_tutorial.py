"""The tutorial and the README, typed as they stand."""

import asyncio
import re
import sys
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE_S, ROOT, Cluster
from tests.e2e.cluster.names import SECOND
from tests.organisations.reader import Reader
from tests.waiting import eventually, until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.own_node, pytest.mark.first]


@pytest.fixture
def reader(cluster: Cluster, tmp_path: Path) -> Reader:
    """Somebody whose cluster it is, in a checkout."""
    (tmp_path / ".veil").mkdir()
    (tmp_path / ".veil" / "dev").symlink_to(cluster.directory)
    (tmp_path / ".veil" / "config").symlink_to(cluster.directory / "kubeconfig")
    (tmp_path / "manifests").symlink_to(ROOT / "manifests")
    return Reader(tmp_path, Path(sys.executable).parent)


def test_the_readme(cluster: Cluster, reader: Reader) -> None:
    readme = (ROOT / "README.md").read_text()
    *commands, last = re.findall(r"^    \$ (.+)$", readme, re.M)
    assert last == "veil dev down", "the fixture types this one"
    typed = asyncio.run(reader.types("\n".join(commands), timeout_s=PATIENCE_S))
    assert typed.code == 0, typed.err
    assert f"    $ {commands[-1]}\n    {typed.out.splitlines()[-1]}\n" in readme
    cluster.veil("delete", "-f", "manifests/web.yaml")


def test_the_tutorial(cluster: Cluster, reader: Reader) -> None:
    asyncio.run(_tutorial(reader))
    eventually(lambda: not any(cluster.all_containers().values()), timeout_s=60, what="no container left")


async def _tutorial(reader: Reader) -> None:
    page = "tutorial.md"
    await reader.follow(page, "1. Start")
    said = await reader.follow(page, "2. Run a workload")
    assert SECOND in said
    assert "instance.veil.dev/spread-" in said, "kubectl lists the instances"
    for command in re.findall(r"`(veil (?:dev report|audit) [^`]+)`", (ROOT / "docs" / page).read_text()):
        typed = await reader.types(command)
        assert typed.code == 0, typed
    await reader.follow(page, "3. Ask why", line="apply")
    await reader.follow(page, "3. Ask why", line="wait")

    async def says_none_fits() -> bool:
        return "none-fits" in await reader.follow(page, "3. Ask why", line="why")

    await until(says_none_fits, PATIENCE_S, every_s=1)
    await reader.follow(page, "3. Ask why", line="delete")
    await reader.follow(page, "4. Change it")
    assert " drained" in await reader.follow(page, "5. Take a node")
    await reader.follow(page, "7. Clean up")
