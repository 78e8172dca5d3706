import os
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.unit.node.renewal.cluster import RenewingCluster
from tests.unit.node.renewal.founded import FoundedCluster


@pytest.fixture
async def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[RenewingCluster]:
    monkeypatch.setattr(os, "fsync", lambda descriptor: None)
    monkeypatch.setattr("veil.node.renewal.plan.RUNS_DEFAULT", 2)
    made = RenewingCluster(tmp_path)
    yield made
    for node in made.dealers:
        await node.stop()


@pytest.fixture
def founded(cluster: RenewingCluster) -> FoundedCluster:
    made = FoundedCluster(cluster.directory)
    made.nodes = cluster.nodes  # which are stopped afterwards
    return made
