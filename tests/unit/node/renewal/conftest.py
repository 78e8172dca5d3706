import os
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.unit.node.renewal.cluster import RenewingCluster


@pytest.fixture
async def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[RenewingCluster]:
    monkeypatch.setattr(os, "fsync", lambda descriptor: None)
    monkeypatch.setattr("veil.node.renewal.plan.RUNS_DEFAULT", 2)
    made = RenewingCluster(tmp_path)
    yield made
    for node in made.dealers:
        await node.stop()
