"""One founded cluster with its defaults for all stories. VEIL_TEST_CLUSTER_DIR names one that runs already, and stays."""

import os
from collections.abc import Iterator
from contextlib import nullcontext
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import Cluster, new_cluster
from tests.e2e.manual.sessions import Session
from veil.cli.dev_cluster.layout import ORGANISATIONS


@pytest.fixture(scope="session")
def cluster() -> Iterator[Cluster]:
    """Its nodes are clinic, lab and city, and the test acts as clinic. A story removes what it has applied."""
    kept = os.environ.get("VEIL_TEST_CLUSTER_DIR")
    with nullcontext(Cluster(Path(kept), "containerd")) if kept else new_cluster("--founded", "--chain", "anvil") as running:
        if kept:  # the end of a run also ends the processes that its tests have restarted
            running.dev("start")
        running.namespace = ORGANISATIONS[0]
        yield running


@pytest.fixture
def session(cluster: Cluster, tmp_path: Path) -> Session:
    """Types a guide. Each organisation's shell is in the folder of its name below ``tmp_path``."""
    return Session(cluster, tmp_path)
