"""Each guide's example runs on a founded cluster, and prints what the page shows."""

from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import ROOT, Cluster
from tests.e2e.cluster.permissions import Permission
from tests.e2e.manual.guides import GUIDES
from tests.e2e.manual.sessions import Session
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(400), pytest.mark.founded, pytest.mark.own_node]

MARKS = {"how-to/back-up-and-restore.md": [pytest.mark.permitted(Permission.BACKUP_FOLDER)]}


@pytest.mark.parametrize("page", [pytest.param(page, id=Path(page).stem, marks=MARKS.get(page, ())) for page in GUIDES])
def test_the_example_prints_what_the_page_shows(cluster: Cluster, tmp_path: Path, page: str) -> None:
    session = Session(cluster, tmp_path)
    replacements = {
        "/mnt/server/backups": str(cluster.directory / "backups"),
        "/srv/heart": str(tmp_path / "heart"),
        "127.0.0.1:80/": "127.0.0.1:8081/",
    }
    try:
        session.follow((ROOT / "docs" / page).read_text(), replacements)
    finally:
        undone = session.run(GUIDES[page])
    assert undone.code == 0, undone.out
    eventually(lambda: not any(cluster.all_containers().values()), timeout_s=60, what="no container left")
