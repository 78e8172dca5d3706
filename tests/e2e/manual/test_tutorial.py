"""The tutorial and the README, typed as they stand. Their output is the demo's, whose nodes have other names than founders."""

import re
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import ROOT, Cluster
from tests.e2e.manual.sessions import Session
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.own_node, pytest.mark.first]


def test_the_readme(cluster: Cluster, tmp_path: Path) -> None:
    Session(cluster, tmp_path, any_node=True).follow((ROOT / "README.md").read_text())
    cluster.veil("delete", "workload", "first")


def test_the_tutorial(cluster: Cluster, tmp_path: Path) -> None:
    session = Session(cluster, tmp_path, any_node=True)
    for section in (ROOT / "docs" / "tutorial.md").read_text().split("\n## "):
        session.follow(section)
        for command in re.findall(r"`(veil (?:dev report|audit) [^`]+)`", section):
            typed = session.run(command)
            assert typed.code == 0, typed
    eventually(lambda: not any(cluster.all_containers().values()), timeout_s=60, what="no container left")
