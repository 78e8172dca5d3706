"""Each file of a running member is saved, or declared replaceable."""

import time
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import Cluster
from veil.cli.node_backup.saving import make_backup

pytestmark = [pytest.mark.e2e, pytest.mark.founded]


def test_a_backup_knows_every_file(cluster: Cluster) -> None:
    for member in cluster.members.values():
        backup, warnings = make_backup(Path(member["directory"]), time.time())
        assert [text for text in warnings if "does not know" in text] == [], "declare it in veil/cli/node_backup/contents.py"
        assert {"kubeconfig", "consents/membership", "journal.db"} <= backup.entries.keys()
